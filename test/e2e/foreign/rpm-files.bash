# The unit and /etc/etcd/etcd.conf of the rpm for RHEL, as guides rebuild them around programs copied to /usr/bin.
# No package owns the programs. The URLs have a host name, and the old client port 4001.
rpm_files() {
  CTL=(etcdctl)
  programs etcd1 /usr/bin
  on etcd1 sh -c "echo '$(address etcd1) master' >>/etc/hosts && useradd -r -d /var/lib/etcd -s /sbin/nologin etcd &&
    install -d -o etcd -g etcd -m 755 /var/lib/etcd"
  write etcd1 /etc/etcd/etcd.conf <<'END'
#[Member]
#ETCD_CORS=""
ETCD_DATA_DIR="/var/lib/etcd/default.etcd"
#ETCD_WAL_DIR=""
ETCD_LISTEN_PEER_URLS="http://0.0.0.0:2380"
ETCD_LISTEN_CLIENT_URLS="http://0.0.0.0:2379,http://0.0.0.0:4001"
ETCD_NAME=default
#
#[Clustering]
ETCD_INITIAL_ADVERTISE_PEER_URLS="http://master:2380"
ETCD_ADVERTISE_CLIENT_URLS="http://master:2379,http://master:4001"
ETCD_INITIAL_CLUSTER="default=http://master:2380"
ETCD_DISCOVERY=""
#ETCD_ENABLE_V2="true"
#
#[Logging]
ETCD_DEBUG="false"
ETCD_LOG_PACKAGE_LEVELS=""
END
  service etcd1 /usr/lib/systemd/system <<'END'
[Service]
Type=notify
WorkingDirectory=/var/lib/etcd/
EnvironmentFile=-/etc/etcd/etcd.conf
User=etcd
ExecStart=/bin/bash -c "GOMAXPROCS=$(nproc) /usr/bin/etcd"
Restart=on-failure

[Install]
WantedBy=multi-user.target
END
}
