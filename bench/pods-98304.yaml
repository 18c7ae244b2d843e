# 98,304 RNICs in 32 PODs. Each writes 50 KB, and a tenth of them write to the next POD.
schema: 1
name: pods-98304
topology:
  pods: 32
  cores: 8
  spines: 8
  leaves: 64
  servers: 48
  cross_pod_rdma: lossy
  links:
    server: {rate: 25Gbps, length: 3m}
    uplink: {rate: 100Gbps, length: 100m}
    core: {rate: 400Gbps, length: 1km}
rnics: {all: {ack: every}}
workload:
  - {name: perm, pattern: permutation, shift: 307, verb: write, size: 50KB}
