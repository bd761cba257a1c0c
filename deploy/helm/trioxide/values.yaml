# Settings of the Trioxide chart. values.schema.json checks them.

# `cluster` runs each role in its own pods, and survives the loss of any pod or node.
# `single` runs one server with one copy of each object, for tests and small installations.
mode: cluster

image:
  repository: trioxide
  # Defaults to the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Secrets of the store. Empty values are generated at the first installation and then kept.
auth:
  accessKey: admin
  secretKey: ""
  # Name of an existing Secret with the keys `access-key`, `secret-key`, `join-token` (created by
  # `trioxide token`) and `metrics-token`. Set this if your tool renders charts without cluster
  # access, as Argo CD does. Otherwise, every render would generate new secrets.
  existingSecret: ""

# Buckets to create. `access: public-read` lets everyone list and read a bucket.
buckets: []
# - name: photos
#   owner: app
#   access: public-read

# Accounts, which own buckets. Their secret keys are in Secrets that you create.
accounts: []
# - id: app
#   accessKey: APPACCESSKEY00000001
#   secretKeyFrom: {name: app-keys, key: secret-key}

# Users, groups and policies within accounts, as in AWS IAM. The default account is `root`.
iam:
  policies: []
  # - account: app
  #   name: reads-photos
  #   document:
  #     Version: "2012-10-17"
  #     Statement:
  #       - {Effect: Allow, Action: "s3:Get*", Resource: "arn:aws:s3:::photos/*"}
  groups: []
  # - account: app
  #   name: staff
  #   policies: [reads-photos]
  users: []
  # - account: app
  #   name: carol
  #   groups: [staff]
  #   accessKey: CAROLACCESSKEY000001
  #   secretKeyFrom: {name: carol-keys, key: secret-key}

# More settings, as text in the format of trioxide.toml. See docs/configuration.md.
config: ""
# config: |
#   [gateway]
#   domains = ["s3.example.com"]

# TLS for S3. Connections between the pods always use mutual TLS with the cluster's internal CA.
tls:
  enabled: false
  # Name of a Secret of type kubernetes.io/tls. If it is empty, cert-manager or the chart
  # creates the certificate.
  secretName: ""
  # DNS names in the certificate. The chart adds the Service's names to a certificate that it
  # creates itself. With cert-manager, the Service's names are used only if this list is empty.
  dnsNames: []
  certManager:
    enabled: false
    issuerRef: {name: "", kind: Issuer}
  # Without cert-manager, the chart creates a CA and a certificate that are valid for this many
  # days. The CA certificate is in the Secret, as `ca.crt`.
  days: 3650

service:
  type: ClusterIP
  port: 9878
  annotations: {}

# Web console, on port 9888 of the service and of the gateways.
console:
  enabled: true

ingress:
  enabled: false
  className: ""
  # Uploads need an unlimited body, for example with ingress-nginx:
  # nginx.ingress.kubernetes.io/proxy-body-size: "0"
  annotations: {}
  hosts: []
  # - s3.example.com
  # Secret with the certificate of the hosts.
  tlsSecretName: ""

# The roles of a cluster.
scm:
  replicas: 3
  storage: 10Gi
  storageClassName: ""
  resources:
    requests: {cpu: 100m, memory: 512Mi}
    limits: {memory: 512Mi}
om:
  replicas: 3
  storage: 50Gi
  storageClassName: ""
  resources:
    requests: {cpu: 500m, memory: 2Gi}
    limits: {memory: 2Gi}
datanode:
  # Number of datanodes, or of datanodes in each zone if `zones` is set.
  replicas: 3
  storage: 500Gi
  storageClassName: ""
  # Availability zones of the Kubernetes nodes. With three zones, each zone holds a copy of every
  # object. After an upgrade, restart the datanodes zone by zone; see docs/kubernetes.md.
  zones: []
  resources:
    requests: {cpu: 500m, memory: 2Gi}
    limits: {memory: 2Gi}
gateway:
  replicas: 2
  resources:
    requests: {cpu: 500m, memory: 1Gi}
    limits: {memory: 1Gi}

# The server in `single` mode.
server:
  storage: 100Gi
  storageClassName: ""
  resources:
    requests: {cpu: 500m, memory: 1Gi}
    limits: {memory: 1Gi}

# `preferred` places pods of the same role on different Kubernetes nodes if possible. `required`
# leaves a pod pending if there is no such node.
antiAffinity: preferred
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}
podLabels: {}

serviceAccount:
  annotations: {}

# Objects for the Prometheus Operator and for Grafana's sidecar.
monitoring:
  serviceMonitor:
    enabled: false
    interval: 30s
    labels: {}
  prometheusRule:
    enabled: false
    labels: {}
  dashboards:
    enabled: false
    labels: {grafana_dashboard: "1"}
