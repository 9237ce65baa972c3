# Trusted Postgres Architect (EnterpriseDB/tpa, roles/etcd): host names, and the data below the home of etcd, with mode 700.
# Here it has other ports. Each host resolves its own name to 127.0.1.1, and the operator's ssh knows the names.
tpa() {
  CTL=(etcdctl --endpoints http://127.0.0.1:12379)
  joined 'Host etcdNUMBER,  HostName ADDRESS' | tr , '\n' >>"$BATS_TEST_TMPDIR/ssh_config"
  tpa_member() {
    programs "$1" /usr/bin
    joined 'ADDRESS etcdNUMBER' | tr , '\n' | sed "s/^$2 /127.0.1.1 /" | on "$1" sh -c 'cat >>/etc/hosts'
    write "$1" /etc/etcd/etcd.conf <<END
ETCD_NAME="$1"
ETCD_DATA_DIR="/var/lib/etcd/speedy"
ETCD_LISTEN_PEER_URLS="http://0.0.0.0:12380"
ETCD_LISTEN_CLIENT_URLS="http://0.0.0.0:12379"
ETCD_INITIAL_ADVERTISE_PEER_URLS="http://$1:12380"
ETCD_ADVERTISE_CLIENT_URLS="http://$1:12379"
ETCD_INITIAL_CLUSTER="$(joined etcdNUMBER=http://etcdNUMBER:12380)"
ETCD_INITIAL_CLUSTER_TOKEN="speedy" # the name of the cluster
END
    on "$1" sh -c 'useradd -r -m -d /var/lib/etcd etcd && chmod 700 /var/lib/etcd && chmod 750 /etc/etcd'
    service "$1" <<'END'
[Service]
Type=notify
User=etcd
Group=etcd
Environment=ETCD_DATA_DIR=/var/lib/etcd
Environment=ETCD_NAME=%m
EnvironmentFile=/etc/etcd/etcd.conf
ExecStart=/usr/bin/etcd
Restart=always

[Install]
WantedBy=multi-user.target
END
  }
  everywhere tpa_member
}
