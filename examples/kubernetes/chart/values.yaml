# Required. Replicas, workers, backups and the scripts all use this image.
image: ''
imagePullSecrets: []

# 3 or 5. To change it after installation, run scripts/scale.sh first.
replicas: 3

tls:
  # A Secret with ca.crt, tls.crt and tls.key. Default: RELEASE-tls.
  secretName: ''
  # A DNS name that the certificate contains. It does not have to resolve.
  serverName: quorate.internal

# Restricts the Raft port (TCP 7400) of replicas and workers to this release's pods, and allows all
# other ports, even in a namespace that denies traffic by default. It has no effect unless the
# network plugin enforces it. See docs/operations/kubernetes.md#network-policy.
networkPolicy:
  enabled: true
  # Who else may connect, as in the `from` list of a NetworkPolicy: [{ ipBlock: { cidr: 10.8.0.0/24 } }].
  peers: []

# Kubernetes does not allow changing these on an existing StatefulSet. To grow the volumes, see
# docs/operations/kubernetes.md#grow-the-volumes.
storage:
  size: 10Gi
  className: ''

# The scripts run the CLI inside the replicas' containers. If you add a memory limit, allow for it.
resources:
  requests: { cpu: 250m, memory: 256Mi }

# By default, each replica needs a node of its own, and stays Pending until there is one. Set this
# to true on a single-node cluster. One node failure can then cause quorum loss.
allowSharedNodes: false
# Replicas are spread evenly across the values of this node label, such as
# topology.kubernetes.io/zone. Unless allowSharedNodes is true, there must be at least three values.
topologyKey: kubernetes.io/hostname

# The next seven settings apply to all pods. Repeat one under `workers` or `backup` to override it
# there. An override replaces the setting, except that security contexts are merged field by field.
nodeSelector: {}
tolerations: []
# Replicas stay on separate nodes whatever you set here.
affinity: {}
# Additional environment variables, as in a container spec: [{ name: LOG_LEVEL, value: debug }].
env: []
podAnnotations: {}
# The defaults meet the Pod Security Standard "restricted". If the platform assigns user IDs, as
# OpenShift does, set runAsUser, runAsGroup and fsGroup to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
containerSecurityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }

clusterDomain: cluster.local
readinessPeriodSeconds: 2
# How long a terminating pod keeps serving while Services stop routing to it.
preStopSeconds: 5

# Diskless, non-voting members.
workers:
  replicas: 0
  # Leaves the number of workers to an autoscaler, and ignores `replicas`.
  autoscaled: false
  # Default: the release's namespace. Another namespace needs its own copy of the TLS Secret.
  namespace: ''
  resources:
    requests: { cpu: 100m, memory: 256Mi }

backup:
  # A cron expression, such as '0 3 * * *'. To stop existing backups, set it to 'never'.
  schedule: ''
  # How many backups to keep.
  keep: 14
  storage:
    size: 10Gi
    className: ''
  resources:
    requests: { cpu: 100m, memory: 128Mi }
