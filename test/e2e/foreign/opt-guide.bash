# The many guides to "Kubernetes from binaries": everything in /opt/etcd/{bin,cfg,ssl}, and the unit in /usr/lib.
# One certificate has only the members' addresses, and etcd does not listen on loopback.
opt_guide() {
  local ssl=/opt/etcd/ssl
  CTL=(/opt/etcd/bin/etcdctl --endpoints "https://$(address etcd1):2379"
    --cacert $ssl/ca.pem --cert $ssl/server.pem --key $ssl/server-key.pem)
  issue server etcd "$(joined IP:ADDRESS)"
  opt_guide_member() {
    programs "$1" /opt/etcd/bin
    give "$1" $ssl ca.pem ca-key.pem server.pem server-key.pem
    write "$1" /opt/etcd/cfg/etcd.conf <<END
#[Member]
ETCD_NAME="etcd-${1#etcd}"
ETCD_DATA_DIR="/var/lib/etcd/default.etcd"
ETCD_LISTEN_PEER_URLS="https://$2:2380"
ETCD_LISTEN_CLIENT_URLS="https://$2:2379"

#[Clustering]
ETCD_INITIAL_ADVERTISE_PEER_URLS="https://$2:2380"
ETCD_ADVERTISE_CLIENT_URLS="https://$2:2379"
ETCD_INITIAL_CLUSTER="$(list https etcd-)"
ETCD_INITIAL_CLUSTER_TOKEN="etcd-cluster"
ETCD_INITIAL_CLUSTER_STATE="new"
END
    service "$1" /usr/lib/systemd/system <<END
[Unit]
Description=Etcd Server
After=network-online.target
Wants=network-online.target

[Service]
Type=notify
EnvironmentFile=/opt/etcd/cfg/etcd.conf
ExecStart=/opt/etcd/bin/etcd \\
--cert-file=$ssl/server.pem --key-file=$ssl/server-key.pem \\
--peer-cert-file=$ssl/server.pem --peer-key-file=$ssl/server-key.pem \\
--trusted-ca-file=$ssl/ca.pem --peer-trusted-ca-file=$ssl/ca.pem \\
--logger=zap
Restart=on-failure
LimitNOFILE=65536

[Install]
WantedBy=multi-user.target
END
  }
  everywhere opt_guide_member
}
