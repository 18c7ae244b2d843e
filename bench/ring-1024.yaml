# A ring all-reduce on 1,024 GPUs at 400G: 32 racks without oversubscription.
schema: 1
name: ring-1024
topology:
  spines: 16
  leaves: 32
  servers: 32
  links: {server: {rate: 400Gbps, length: 3m}, uplink: {rate: 800Gbps, length: 30m}}
switches: {all: {buffer: {size: 64MiB}}}
rnics: {all: {mtu: 4096}}
workload:
  - {name: ring, pattern: ring-allreduce, size: 30MB}
