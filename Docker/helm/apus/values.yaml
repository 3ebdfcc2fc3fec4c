# The number of nodes. Every node is a broker.
replicas: 3
# The first nodes are also the voters of the controller quorum. This cannot change after the installation.
controllers: 3
# Empty: derived from the voters' addresses.
clusterId: ""
clusterDomain: cluster.local

# Build the image with `make image` and push it to your registry.
image:
  repository: localhost/apus
  tag: latest
  pullPolicy: IfNotPresent
  pullSecrets: []

# Broker configuration, such as `num.partitions: 6`. It is stored in a ConfigMap, so pass secrets through `env`.
config: {}
# More environment variables, in the form of a container's `env`.
env: []

ports:
  client: 9092
  controller: 9093
  internal: 9094
  external: 9095
  http: 9644

persistence:
  # To raise it later, follow the steps that `helm upgrade` prints.
  size: 20Gi
  # Empty: the default class.
  storageClass: ""

tls:
  # A Secret with tls.crt, tls.key and ca.crt. Enables TLS on all listeners.
  secretName: ""
  # Whether clients need a certificate: none, requested or required.
  clientAuth: none

auth:
  # A Secret with the keys `users` and `node-password`. Enables SCRAM on all listeners.
  secretName: ""
  # Denies whatever no ACL allows, except to the super users.
  acls: false
  superUsers: [admin]

# One Service per broker, for clients outside Kubernetes.
external:
  enabled: false
  # LoadBalancer, NodePort or ClusterIP.
  type: LoadBalancer
  # What each broker advertises, in pod order: {host, port, annotations}. With NodePort, `port` is the node port.
  brokers: []
  annotations: {}
  loadBalancerSourceRanges: []
  # Cluster or Local. Local keeps the clients' addresses, for ACLs by host. Empty: Kubernetes' default, Cluster.
  externalTrafficPolicy: ""

# required: one pod per topology domain. preferred: pods may share one, as on a test cluster.
antiAffinity: required
topologyKey: kubernetes.io/hostname
nodeSelector: {}
tolerations: []
podAnnotations: {}

podDisruptionBudget:
  enabled: true
  maxUnavailable: 1

# The pause between the pods of a rolling update. Older Kubernetes versions ignore it; the waits below do not depend on it.
minReadySeconds: 30
# How long a deleted pod keeps serving while another node is down or catching up: 30 days.
missingNodeWaitSeconds: 2592000
# How long it waits if stopping is unsafe for another reason, such as a topic with one replica. 0 turns both waits off.
safeStopWaitSeconds: 180
# The time for the shutdown itself, after those waits.
terminationGracePeriodSeconds: 120
# The time that log recovery may take.
startupTimeoutSeconds: 1800

resources:
  requests:
    cpu: 500m
    memory: 1Gi

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 999
  runAsGroup: 999
  fsGroup: 999
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault

serviceMonitor:
  enabled: false
  interval: 30s
  labels: {}
