{% # A member's settings, for /etc/etcd/etcd.yaml (0640 root:etcd). The keys of etcd.config are merged over them. %}
{% # The styles env and flags are derived from the result. The examples are those of etcd1 at 10.0.0.11, with TLS. %}
# Managed by etcd-runbooks. A change made here is undone by the next run.
# Put your own settings under etcd.config in the inventory.

# This member. Its data directory holds the database and the write-ahead log.
{% # Such as etcd1 and /var/lib/etcd/etcd1.etcd. The name must be the one in initial-cluster below. %}
name: {{ name | yaml }}
data-dir: {{ dataDirectory | yaml }}
{% # Empty, unless the write-ahead log has its own disk. %}
{% if walDirectory %}
wal-dir: {{ walDirectory | yaml }}
{% endif %}

# Clients. etcd binds to the listen URLs, and publishes the advertised URLs.
{% # Such as https://10.0.0.11:2379,https://127.0.0.1:2379 %}
listen-client-urls: {{ listenClientUrls }}
{% # Such as https://10.0.0.11:2379 %}
advertise-client-urls: {{ advertiseClientUrls }}

# Peers. The members elect a leader and replicate each write over this port.
{% # Both such as https://10.0.0.11:2380 %}
listen-peer-urls: {{ listenPeerUrl }}
initial-advertise-peer-urls: {{ advertisePeerUrl }}

# Metrics and health. Plain http also answers when certificates are broken.
{% # Such as http://127.0.0.1:2381 %}
listen-metrics-urls: {{ listenMetricsUrls }}
{% if usesTls %}

# TLS for clients. Each client needs a certificate from the client CA.
client-transport-security:
  cert-file: /etc/etcd/ssl/server/tls.crt
  key-file: /etc/etcd/ssl/server/tls.key
  trusted-ca-file: /etc/etcd/ssl/client-ca.crt
  client-cert-auth: true

# TLS between members. Each member needs a certificate from the peer CA.
peer-transport-security:
  cert-file: /etc/etcd/ssl/peer/tls.crt
  key-file: /etc/etcd/ssl/peer/tls.key
  trusted-ca-file: /etc/etcd/ssl/peer-ca.crt
  client-cert-auth: true
  {% # Only if one CA signs both kinds: a name that no client has, so that a client cannot impersonate a member. %}
  {% if peerCommonName %}
  allowed-cn:
    - {{ peerCommonName | yaml }}
  {% elsif peerHostname %}
  allowed-hostname:
    - {{ peerHostname | yaml }}
  {% endif %}

{% # By hand, leave out ClientTLSInfo and PeerTLSInfo. They name a CRL in DER format, which 05-pki writes. %}
# Revoked certificates. Without this file, etcd refuses every connection.
{% # etcd does not document these two keys. They are --client-crl-file and --peer-crl-file. %}
ClientTLSInfo:
  CRLFile: /etc/etcd/ssl/revoked.crl
{% # hasOwnPeerCrl is false, unless etcd.config names another file. %}
{% unless hasOwnPeerCrl %}
PeerTLSInfo:
  CRLFile: /etc/etcd/ssl/revoked.crl
{% endunless %}
{% endif %}

# Bootstrap. etcd reads these keys only if the data directory is empty.
{% # Each member's name and advertised peer URL: etcd1=https://10.0.0.11:2380,etcd2=https://10.0.0.12:2380,… %}
{% # With etcd.discovery, the keys for discovery replace this list. %}
{% if initialCluster %}
initial-cluster: {{ initialCluster }}
{% endif %}
{% # 11-members sets "existing" for a member that joins later. %}
initial-cluster-state: new
{% # The cluster's name, or etcd.token of the inventory. The scripts recognize the cluster by it. %}
initial-cluster-token: {{ token | yaml }}

# Storage. At the quota, writes fail. Compaction removes old revisions of keys.
quota-backend-bytes: 2147483648
auto-compaction-mode: periodic
auto-compaction-retention: 1h

# Refuse to add or remove a member if the cluster would lose quorum.
{% # No initial corruption check: it stalls the peers of a starting member (docs/decisions/023). %}
strict-reconfig-check: true
{% # Only etcd 3.4 needs the next two keys. Later versions have both on by default. %}
{% if needsPreVote %}

# A returning member forces no election. It is the default since 3.5.
pre-vote: true
{% endif %}
{% if needsGateway %}

# The HTTP gateway, for curl and Patroni. It is the default since 3.5.
enable-grpc-gateway: true
{% endif %}

# Logs. systemd sends them to the journal: journalctl -u etcd
{% # A healthy member may warn about "a single port" for HTTP and gRPC, and about a "simple token". Both are expected. %}
logger: zap
log-outputs:
  - stderr
