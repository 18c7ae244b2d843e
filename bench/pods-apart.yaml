# Two copies of examples/pod-3072.yaml below common cores. No flow leaves its POD.
schema: 1
name: pods-apart
seed: 1

topology:
  pods: 2
  cores: 8
  spines: 8
  leaves: 64
  servers: 48
  cross_pod_rdma: lossy
  links:
    server: {rate: 25Gbps, length: 3m}
    uplink: {rate: 100Gbps, length: 100m}
    core: {rate: 400Gbps, length: 1km}

switches:
  leaf:
    asic: td3
    buffer: {size: auto, cell: 256B}
  spine:
    asic: th2
    buffer: {size: auto, cell: 208B}

rnics:
  all:
    ack: every

workload:
  - {name: pod1, pattern: permutation, from: rnic1..rnic3072, shift: 48, verb: write, size: 250KB}
  - {name: pod2, pattern: permutation, from: rnic3073..rnic6144, shift: 48, verb: write, size: 250KB}
