# One training step of a dense model with 70 billion parameters on the fabric of ai-1024.yaml.
# The batch has four million tokens: 16 pipelines with 64 sequences of 4,096 tokens each.
schema: 1
name: train-70b
run: {fast_forward: 1%}
topology:
  rails: 8
  leaves: 32
  servers: 32
  spines: 32
  links: {server: {rate: 400Gbps, length: 5m}, uplink: {rate: 400Gbps, length: 20m}}
switches: {all: {buffer: {size: 64MiB}}}
rnics: {all: {mtu: 4096}}
workload:
  - name: llm
    training: {layers: 80, hidden: 8192, ffn: 37376, sequence: 4096, micro_batches: 64, tflops: 400}
    parallel: {tensor: 8, pipeline: 8, data: 16}
