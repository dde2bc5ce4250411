# See docs/kubernetes.md. Never put a secret here.

# Picket publishes no image. Build deploy/container/Containerfile, and push it to your registry.
image:
  repository: "" # required, such as registry.example.com/picket
  tag: "" # the chart's appVersion
  pullPolicy: IfNotPresent # also of the sidecars
  pullSecrets: [] # names of Secrets

# It is part of every server's address, and cannot change after the installation.
clusterDomain: cluster.local

# A directory of each node, through which its chunkserver serves local clients faster. Empty: they use TCP.
socketDir: /run/picket

cluster:
  enabled: true # false: only the driver, for the cluster in driver.outside
  onePerNode: true # false lets servers of one role share a node, which is only for trials
  # How long a deleted pod may wait until the cluster can do without it. It must cover a chunkserver's decommissioning.
  stopSeconds: 86400

masters:
  replicas: 3 # 1, 3 or 5
  storage:
    className: "" # of local disks; empty: the default class
    size: 20Gi
  settings: # see docs/configuration.md
    lease_duration: 10s
  resources: # set no CPU limit: a throttled server misses its deadlines
    requests: {cpu: 250m, memory: 1Gi}
  nodeSelector: {}
  tolerations: []

chunkservers:
  replicas: 3
  storage:
    className: ""
    size: 100Gi
  settings: {}
  resources:
    requests: {cpu: 250m, memory: 512Mi}
  nodeSelector: {}
  tolerations: []

gateways:
  replicas: 2
  names: [] # further names in their certificates, such as a load balancer's
  service:
    type: ClusterIP
    annotations: {}
  settings: {}
  resources:
    requests: {cpu: 100m, memory: 256Mi}
  nodeSelector: {}
  tolerations: []

driver:
  enabled: true
  name: picket.csi # each release in a Kubernetes cluster needs its own
  kubeletDir: /var/lib/kubelet
  outside: # with cluster.enabled=false
    masters: [] # HOST:PORT
    controllerSecret: "" # both are empty for a cluster without security
    nodeSecret: ""
  controller:
    replicas: 2 # a volume leaves a lost node only while a controller runs elsewhere
    resources:
      requests: {cpu: 10m, memory: 32Mi}
    nodeSelector: {}
    tolerations: []
  node:
    resources: # of the mounts; a memory limit can kill them
      requests: {cpu: 100m, memory: 256Mi}
    nodeSelector: {}
    tolerations: [{operator: Exists}]
  images:
    provisioner: registry.k8s.io/sig-storage/csi-provisioner:v6.4.1
    attacher: registry.k8s.io/sig-storage/csi-attacher:v4.13.1
    resizer: registry.k8s.io/sig-storage/csi-resizer:v2.3.1
    snapshotter: registry.k8s.io/sig-storage/csi-snapshotter:v8.7.1
    registrar: registry.k8s.io/sig-storage/csi-node-driver-registrar:v2.18.1

storageClass:
  enabled: true
  name: picket
  default: false
  reclaimPolicy: Delete
  replication: 3
  failoverAfter: 10s # how long a node must be silent or deleted until its volumes are taken away; empty: never
  mountOptions: []

monitoring:
  serviceMonitor: false # these two need the Prometheus operator
  alerts: false
  dashboard: false # a ConfigMap for Grafana's sidecar
  labels: {} # by which Prometheus selects the first two
