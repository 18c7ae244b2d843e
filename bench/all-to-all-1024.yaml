# An all-to-all of 100 KB per pair, over a million QPs, on the fabric of ring-1024.yaml.
schema: 1
name: all-to-all-1024
topology:
  spines: 16
  leaves: 32
  servers: 32
  links: {server: {rate: 400Gbps, length: 3m}, uplink: {rate: 800Gbps, length: 30m}}
switches: {all: {buffer: {size: 64MiB}}}
rnics: {all: {mtu: 4096}}
workload:
  - {name: a2a, pattern: all-to-all, verb: write, size: 100KB}
