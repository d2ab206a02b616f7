# Fits several releases on one small node.
image: cfg:1
allowSharedNodes: true
preStopSeconds: 1
resources:
  requests: { cpu: 10m, memory: 64Mi }
workers:
  resources:
    requests: { cpu: 10m, memory: 64Mi }
