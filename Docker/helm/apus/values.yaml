# The number of brokers.
replicas: 3
# The number of voters in the controller quorum: the first brokers, or dedicated pods. Neither can change after the installation.
controllers: 3
dedicatedControllers:
  enabled: false
  volumeSize: 5Gi
  resources:
    requests:
      cpu: 250m
      memory: 512Mi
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
# In the form of a container's `envFrom` and `volumeMounts`, and of a pod's `volumes`.
envFrom: []
extraVolumeMounts: []
extraVolumes: []

# Sets broker.rack from a label of the pod's machine, and spreads the pods evenly over its values.
rack:
  enabled: false
  nodeLabel: topology.kubernetes.io/zone
  # required or preferred.
  spread: required
  # Lets the service account get nodes, with a ClusterRole. Turn it off if the account has that right.
  createRole: true

# Without a name, the chart creates an account if `create`, `annotations` or `rack.enabled` is set.
serviceAccount:
  create: false
  name: ""
  annotations: {}

tieredStorage:
  # Such as s3://my-bucket/production. Empty: off.
  url: ""
  region: ""
  # Empty: AWS.
  endpoint: ""
  # A Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
  secretName: ""
  # Use the role of the EKS pod identity or of the instance.
  instanceCredentials: false

# Served by the bootstrap Service.
schemaRegistry:
  enabled: false
  port: 8081

# Rebuilds the replicas of a broker that has been down this long.
selfRepair:
  enabled: false
  delaySeconds: 900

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
podLabels: {}
priorityClassName: ""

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
