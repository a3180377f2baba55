# The manual is docs/operating/kubernetes.md. Values marked "fixed" cannot change after the installation.

image: martlet:1.22
imagePullPolicy: IfNotPresent
# Names of Secrets.
imagePullSecrets: []

# Fixed. An empty clusterName means the name of the release.
clusterName: ""
datacenter: datacenter1

# One StatefulSet for each rack. Use one rack, or as many racks of equal size as the replication factor.
# A rack can also have a zone and its own storageClass, both fixed:
#   - {name: a, nodes: 2, zone: eu-west-1a, storageClass: gp3}
racks:
  - {name: rack1, nodes: 3}

storage:
  size: 20Gi
  # Empty for the default class.
  storageClass: ""

# A node has one shard for each requested CPU, and half of the memory limit as its memory budget.
resources:
  requests: {cpu: "1", memory: 2Gi}
  limits: {memory: 2Gi}

# Settings of martlet.yaml, with dots for nested keys: {commitlog_sync: periodic, audit_logging_options.enabled: true}
settings: {}

auth:
  # A Secret whose key "password" has the password of the superuser cassandra. Empty to generate one.
  # It sets only the initial password. After ALTER ROLE, name a Secret with the new one: the hooks and tools log in with it.
  existingSecret: ""

tls:
  # A Secret with tls.crt, tls.key and ca.crt. Empty to generate one, valid for ten years.
  # The certificate is for NAME-cql.NAMESPACE.svc, as a server and a client. Any certificate of its CA is accepted as a node.
  existingSecret: ""
  # Whether clients use TLS: required or optional. Nodes always use it with each other.
  clients: required

# CQL that runs once, as the superuser, when all nodes are ready. After an error, the next upgrade runs all of it again.
init:
  cql: ""
  # Instead of cql: a Secret with the key "init.cql".
  existingSecret: ""

backup:
  # Such as s3://bucket/prefix. It gets the backup schedule "helm", for the whole cluster.
  destination: ""
  every: 24h
  retention: 14d
  # Also archive all writes, for point-in-time restores.
  continuous: false
  region: ""
  # For servers other than Amazon S3.
  endpoint: ""
  # A role that the nodes assume with a token of their service account.
  roleArn: ""
  # Instead of roleArn: a Secret whose key "credentials" is an AWS credentials file.
  existingSecret: ""

# The service account of the nodes. It has no permissions in Kubernetes.
serviceAccount:
  # Empty to create one.
  existing: ""
  annotations: {}

networkPolicy:
  enabled: true
  # NetworkPolicy peers that may use CQL, beside the namespace's pods with the label martlet/client-of: RELEASE.
  clients: []
  # Peers that may read the metrics, such as [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}].
  monitoring: []

# A PodMonitor and a PrometheusRule for the Prometheus Operator.
monitoring:
  enabled: false
  interval: 15s
  # The labels by which your Prometheus selects both.
  labels: {}

rollout:
  # Restart nodes even if a keyspace has too few replicas to keep QUORUM meanwhile.
  allowDowntime: false

# Set it to false to run several nodes on one machine, as in kind or minikube.
oneNodePerHost: true
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 999
  runAsGroup: 999
  fsGroup: 999
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}

# For the nodes, in the syntax of a pod: for example, a key for encryption at rest or a volume for backups.
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
