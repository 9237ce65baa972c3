# kubespray (kubernetes-sigs/kubespray, roles/etcd) with etcd_deployment_type: host. etcd runs as root, from /etc/etcd.env.
# Each member has its own certificate and the CA key. The environment file also has the settings of etcdctl.
kubespray() {
  local ssl=/etc/ssl/etcd/ssl sans member
  CTL=(/usr/local/bin/etcdctl --cacert $ssl/ca.pem --cert $ssl/admin-node1.pem --key $ssl/admin-node1-key.pem)
  sans=DNS:localhost,DNS:etcd.kube-system.svc,$(joined DNS:nodeNUMBER,IP:ADDRESS),IP:127.0.0.1
  issue admin-node1 etcd-admin-node1 "$sans"
  for member in $THEIR_HOSTS; do issue "member-node${member#etcd}" "etcd-member-node${member#etcd}" "$sans"; done
  kubespray_member() {
    local own=member-node${1#etcd}
    programs "$1" /usr/local/bin
    give "$1" $ssl ca.pem ca-key.pem "$own.pem" "$own-key.pem" admin-node1.pem admin-node1-key.pem
    on "$1" sh -c "useradd -r -M -s /sbin/nologin etcd && chown -R etcd /etc/ssl/etcd && chmod -R 700 /etc/ssl/etcd"
    write "$1" /etc/etcd.env <<END
ETCD_DATA_DIR=/var/lib/etcd
ETCD_ADVERTISE_CLIENT_URLS=https://$2:2379
ETCD_INITIAL_ADVERTISE_PEER_URLS=https://$2:2380
ETCD_INITIAL_CLUSTER_STATE=new
ETCD_METRICS=basic
ETCD_LISTEN_CLIENT_URLS=https://$2:2379,https://127.0.0.1:2379
ETCD_ELECTION_TIMEOUT=5000
ETCD_HEARTBEAT_INTERVAL=250
ETCD_INITIAL_CLUSTER_TOKEN=k8s_etcd
ETCD_LISTEN_PEER_URLS=https://$2:2380
ETCD_NAME=$1
ETCD_PROXY=off
ETCD_INITIAL_CLUSTER=$(list https)
ETCD_AUTO_COMPACTION_RETENTION=8
ETCD_EXPERIMENTAL_INITIAL_CORRUPT_CHECK=True
ETCD_EXPERIMENTAL_WATCH_PROGRESS_NOTIFY_INTERVAL=5s

# TLS settings
ETCD_TRUSTED_CA_FILE=$ssl/ca.pem
ETCD_CERT_FILE=$ssl/$own.pem
ETCD_KEY_FILE=$ssl/$own-key.pem
ETCD_CLIENT_CERT_AUTH=true
ETCD_PEER_TRUSTED_CA_FILE=$ssl/ca.pem
ETCD_PEER_CERT_FILE=$ssl/$own.pem
ETCD_PEER_KEY_FILE=$ssl/$own-key.pem
ETCD_PEER_CLIENT_CERT_AUTH=True

ETCDCTL_ENDPOINTS=https://127.0.0.1:2379
ETCDCTL_CACERT=$ssl/ca.pem
END
    service "$1" <<'END'
[Unit]
Description=etcd
After=network.target

[Service]
Type=notify
User=root
EnvironmentFile=/etc/etcd.env
ExecStart=/usr/local/bin/etcd
NotifyAccess=all
Restart=always
RestartSec=10s
LimitNOFILE=40000

[Install]
WantedBy=multi-user.target
END
  }
  everywhere kubespray_member
}
