# Kubernetes the Hard Way (kelseyhightower, chapter 7): one member with plain http, only on loopback.
# Flags and their values are separate words. /etc/etcd has certificates that etcd does not use.
hard_way() {
  CTL=(/usr/local/bin/etcdctl)
  issue kube-api-server kubernetes IP:127.0.0.1
  give etcd1 /etc/etcd ca.pem:ca.crt kube-api-server.pem:kube-api-server.crt kube-api-server-key.pem:kube-api-server.key
  programs etcd1 /usr/local/bin
  on etcd1 install -d -m 700 /var/lib/etcd
  service etcd1 <<'END'
[Service]
Type=notify
ExecStart=/usr/local/bin/etcd --name controller \
  --initial-advertise-peer-urls http://127.0.0.1:2380 --listen-peer-urls http://127.0.0.1:2380 \
  --listen-client-urls http://127.0.0.1:2379 --advertise-client-urls http://127.0.0.1:2379 \
  --initial-cluster-token etcd-cluster-0 --initial-cluster controller=http://127.0.0.1:2380 \
  --initial-cluster-state new --data-dir=/var/lib/etcd
Restart=on-failure

[Install]
WantedBy=multi-user.target
END
}
