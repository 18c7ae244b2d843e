# 16,384 RNICs in 64 PODs, for emuctl validate. Every flow can take thousands of paths through the core.
schema: 1
name: rnics-16384
topology: {pods: 64, spines: 16, leaves: 16, servers: 16, cores: 16, cross_pod_rdma: lossy}
workload:
  - {name: perm, pattern: permutation, shift: 256, verb: write, size: 100KB}
