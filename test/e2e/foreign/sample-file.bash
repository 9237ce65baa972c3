# etcd.conf.yml.sample from etcd's repository, with the name, the data directory and the URLs filled in.
# The other keys keep their values: many are empty, and some belong to the v2 proxy.
sample_file() {
  CTL=(/usr/local/bin/etcdctl)
  sample_settings http | sample_member
}

# The same with TLS from linked certificates, the WAL inside the data directory, and the v2 API without keys.
sample_file_with_tls() {
  local live=/etc/etcd/live
  CTL=(/usr/local/bin/etcdctl --endpoints https://127.0.0.1:2379 --cacert $live/ca.pem --cert $live/cert.pem --key $live/key.pem)
  issue node node1 "IP:127.0.0.1,$(joined IP:ADDRESS)"
  give etcd1 /etc/etcd/archive ca.pem:ca1.pem node.pem:cert1.pem node-key.pem:key1.pem
  on etcd1 sh -c "mkdir $live && for name in ca cert key; do ln -s ../archive/\${name}1.pem $live/\$name.pem; done"
  sample_settings https | sed "s,^wal-dir:,& /var/lib/etcd/wal,; s,^  cert-file:,& '$live/cert.pem',
    s,^  key-file:,& '$live/key.pem',; s,^  trusted-ca-file:,& '$live/ca.pem',; s,\(client-cert-auth:\) false,\1 true,
    \$a enable-v2: true" | sample_member
}

sample_settings() { # SCHEME
  local at
  at=$1://$(address etcd1)
  cat <<END
# This member.
name: 'node1'
data-dir: /var/lib/etcd

# Optional.
wal-dir:
snapshot-count: 10000
heartbeat-interval: 100
election-timeout: 1000
quota-backend-bytes: 0
listen-peer-urls: $at:2380
listen-client-urls: $at:2379,$1://127.0.0.1:2379
max-snapshots: 5
max-wals: 5
cors:
initial-advertise-peer-urls: $at:2380
advertise-client-urls: $at:2379
discovery:
discovery-fallback: 'proxy'
discovery-proxy:
discovery-srv:
initial-cluster:
initial-cluster-token: 'etcd-cluster'
initial-cluster-state: 'new'
strict-reconfig-check: false
enable-pprof: true
proxy: 'off'
proxy-failure-wait: 5000
proxy-refresh-interval: 30000
proxy-dial-timeout: 1000
proxy-write-timeout: 5000
proxy-read-timeout: 0
$(for side in client peer; do
    printf '%s\n' "$side-transport-security:" '  # Paths.' '  cert-file:' '' '  key-file:' '  client-cert-auth: false' \
      '  trusted-ca-file:' '  auto-tls: false'
  done)
self-signed-cert-validity: 1
log-level: debug
logger: zap
log-outputs: [stderr]
force-new-cluster: false
auto-compaction-mode: periodic
auto-compaction-retention: "1"
cipher-suites: [
  TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
  TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384
]
tls-min-version: 'TLS1.2'
tls-max-version: 'TLS1.3'
END
}

sample_member() { # with the settings from standard input
  write etcd1 /etc/etcd/etcd.conf.yml
  programs etcd1 /usr/local/bin
  service etcd1 <<'END'
[Service]
Type=notify
ExecStart=/usr/local/bin/etcd --config-file=/etc/etcd/etcd.conf.yml
Restart=always

[Install]
WantedBy=multi-user.target
END
}
