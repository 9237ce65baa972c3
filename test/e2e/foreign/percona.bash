# Percona's guide to Patroni (percona/postgresql-docs, "ha-setup-apt"), after its first node: plain http, not on loopback.
# The token has capital letters. In place of Percona's package, this has Debian's, with a drop-in for the configuration file.
percona() {
  local at
  at=http://$(address etcd1)
  CTL=(etcdctl --endpoints "$at:2379")
  debian_install etcd1
  write etcd1 /etc/etcd/etcd.conf.yaml <<END
name: 'node1'
initial-cluster-token: PostgreSQL_HA_Cluster_1
initial-cluster-state: new
initial-cluster: node1=$at:2380
data-dir: /var/lib/etcd
initial-advertise-peer-urls: $at:2380
listen-peer-urls: $at:2380
advertise-client-urls: $at:2379
listen-client-urls: $at:2379
END
  write etcd1 /etc/systemd/system/etcd.service.d/override.conf <<'END'
[Service]
ExecStart=
ExecStart=/usr/bin/etcd --config-file /etc/etcd/etcd.conf.yaml
END
  # The data of the package's first start stays in /var/lib/etcd/default.
  on etcd1 sh -c 'systemctl daemon-reload && systemctl restart etcd'
}
