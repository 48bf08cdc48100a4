image:
  # Build the Dockerfile and push it to a registry that your nodes can reach.
  repository: millrace
  # Empty for the chart's appVersion.
  tag: ''
  pullPolicy: IfNotPresent
  pullSecrets: []

auth:
  # Required: a Secret with the password of the default user.
  existingSecret: ''
  key: password

port: 6379
# The probes, /metrics and the console.
httpPort: 8080

# Keep it at about half of the memory limit: the key directory and the file cache come on top.
memoryBudget: 1gb

# More lines of millrace.conf. A change restarts the pods.
config: ''

persistence:
  # Allow twice the data plus 5 GiB, and in a cluster as much again for a full sync: docs/operations/memory-and-disk.md.
  # To raise it later, see docs/operations/containers.md.
  size: 100Gi
  # Empty for the default class. Use local or block storage, not a network file system.
  storageClass: ''

archive:
  # For point-in-time recovery: a PersistentVolumeClaim that you made. In a cluster all pods mount it (ReadWriteMany).
  # User 1000 must own its root directory: fsGroup usually does not apply to such a volume.
  existingClaim: ''

cluster:
  enabled: false
  # The install forms these shards. Later changes only start or stop pods: see docs/operations/containers.md.
  shards: 1
  # Besides each shard's primary.
  replicas: 2
  # The cluster-name; empty for NAMESPACE.NAME.
  name: ''
  # With `required`, a shard's pods never share a value of topologyKey. Use `preferred` only for trials.
  antiAffinity: required
  topologyKey: kubernetes.io/hostname
  # An upgrade fails before it changes anything unless the cluster is ok. Skip that for an upgrade that is the repair.
  skipUpgradeCheck: false
  etcd:
    endpoints: []
    user: ''
    # A Secret with that user's password, under the key `password`.
    passwordSecret: ''
    # A Secret with ca.crt for https endpoints, and with tls.crt and tls.key if clientCertificate is true.
    tlsSecret: ''
    clientCertificate: false

podDisruptionBudget:
  # For each shard. On a single node, 0 blocks drains until you delete the pod yourself.
  maxUnavailable: 1

resources:
  requests: { cpu: 1, memory: 2Gi }
  limits: { memory: 2Gi }

# Time for a handover and the final checkpoint.
terminationGracePeriodSeconds: 120
clusterDomain: cluster.local
nodeSelector: {}
tolerations: []
podAnnotations: {}
extraVolumes: []
extraVolumeMounts: []
