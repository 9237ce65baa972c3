# Vitastor (vitalif/vitastor, make-etcd): a unit with another name, the client port 2381, and no loopback.
# Here it serves plain http in a private network, which the operator's ssh does not know. The lab needs --second-nic.
vitastor() {
  local at data=/var/lib/etcd/vitastor
  at=http://$(private_address etcd1)
  CTL=(/usr/local/bin/etcdctl --endpoints "$at:2381")
  programs etcd1 /usr/local/bin
  write etcd1 /etc/vitastor/etcd.conf <<END
ETCD_NAME=etcd_1
ETCD_LISTEN_CLIENT_URLS=$at:2381
ETCD_ADVERTISE_CLIENT_URLS=$at:2381
ETCD_LISTEN_PEER_URLS=$at:2380
ETCD_INITIAL_ADVERTISE_PEER_URLS=$at:2380
ETCD_INITIAL_CLUSTER=etcd_1=$at:2380
ETCD_INITIAL_CLUSTER_TOKEN=vitastor-etcd-1
ETCD_AUTO_COMPACTION_MODE=revision
ETCD_AUTO_COMPACTION_RETENTION=10
END
  write etcd1 /etc/systemd/system/vitastor-etcd.service <<END
[Service]
User=etcd
WorkingDirectory=$data
Environment=GOGC=50
EnvironmentFile=/etc/vitastor/etcd.conf
ExecStartPre=+chown -R etcd $data
ExecStart=etcd --data-dir $data
Restart=always

[Install]
WantedBy=multi-user.target
END
  on etcd1 sh -c "useradd etcd && mkdir -p $data && systemctl enable --now vitastor-etcd"
}
