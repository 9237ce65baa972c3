# kubeasz (easzlab/kubeasz, roles/etcd): flags, programs in /opt/kube/bin, names with dots, and http on loopback.
# The CA is that of Kubernetes. The optional WAL directory is set.
kubeasz() {
  local ssl=/etc/kubernetes/ssl
  CTL=(/opt/kube/bin/etcdctl --endpoints "https://$(address etcd1):2379"
    --cacert $ssl/ca.pem --cert $ssl/etcd.pem --key $ssl/etcd-key.pem)
  issue etcd etcd "$(joined IP:ADDRESS),IP:127.0.0.1"
  kubeasz_member() {
    programs "$1" /opt/kube/bin
    give "$1" $ssl ca.pem etcd.pem etcd-key.pem
    on "$1" install -d -m 700 /var/lib/etcd
    service "$1" <<END
[Unit]
Description=Etcd Server
After=network-online.target

[Service]
Type=notify
WorkingDirectory=/var/lib/etcd
ExecStart=/opt/kube/bin/etcd \\
  --name=etcd-$2 \\
  --cert-file=$ssl/etcd.pem --key-file=$ssl/etcd-key.pem --trusted-ca-file=$ssl/ca.pem \\
  --peer-cert-file=$ssl/etcd.pem --peer-key-file=$ssl/etcd-key.pem --peer-trusted-ca-file=$ssl/ca.pem \\
  --initial-advertise-peer-urls=https://$2:2380 --listen-peer-urls=https://$2:2380 \\
  --listen-client-urls=https://$2:2379,http://127.0.0.1:2379 --advertise-client-urls=https://$2:2379 \\
  --initial-cluster-token=etcd-cluster-0 --initial-cluster-state=new \\
  --initial-cluster=$(joined etcd-ADDRESS=https://ADDRESS:2380) \\
  --data-dir=/var/lib/etcd --wal-dir=/var/lib/etcd-wal \\
  --snapshot-count=50000 --auto-compaction-retention=1 --auto-compaction-mode=periodic \\
  --max-request-bytes=10485760 --quota-backend-bytes=8589934592
Restart=always
RestartSec=15
LimitNOFILE=65536
OOMScoreAdjust=-999

[Install]
WantedBy=multi-user.target
END
  }
  everywhere kubeasz_member
}
