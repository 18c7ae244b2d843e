# A spine reloads
#
# Symptoms: spine1 is down for 2 ms and boots for 1 ms. The frames in its buffer and
# on its cables are lost. The leaves use the other spine until spine1 returns.
#
# Diagnosis: All flows through the spine lose frames at the same time. Draining the
# spine first (kind: drain) avoids the loss.
#
#   emuctl run examples/disasters/spine-reload.yaml
schema: 1
name: spine-reload
topology: {spines: 2, leaves: 2, servers: 4, links: {server: {rate: 100Gbps, length: 3m}}}
switches: {spine: {boot: 1ms}}
rnics: {all: {mtu: 4096, qp: {timeout: 8}}}
workload:
  - {name: perm, pattern: permutation, shift: 4, verb: write, size: 1MB, count: 20}
faults:
  - device-down spine1 name=reload at=300us for=2ms hold=100us
expect:
  - verdict == "complete"
  - flows["perm"].failed == 0
  - flows["perm"].completed == 160
  - totals.dropped_frames > 0
  - totals.drops_by_reason.device_down + totals.drops_by_reason.link_down == totals.dropped_frames
  - switches["spine1"].ports["1"].tx_frames > 0
