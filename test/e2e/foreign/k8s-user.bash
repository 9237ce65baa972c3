# A guide to Kubernetes from binaries (orchome.com/654): flags and TLS. The user k8s runs etcd, and owns all its files.
k8s_user() {
  local at ca=/etc/kubernetes/cert/ca.pem pair=/etc/etcd/cert/etcd
  at=https://$(address etcd1)
  CTL=(/opt/k8s/bin/etcdctl --endpoints "$at:2379" --cacert "$ca" --cert "$pair.pem" --key "$pair-key.pem")
  issue etcd etcd "IP:127.0.0.1,$(joined IP:ADDRESS)"
  programs etcd1 /opt/k8s/bin
  give etcd1 /etc/kubernetes/cert ca.pem
  give etcd1 /etc/etcd/cert etcd.pem etcd-key.pem
  on etcd1 sh -c 'useradd -m k8s && mkdir /var/lib/etcd && chown -R k8s /opt/k8s /etc/kubernetes /etc/etcd/cert /var/lib/etcd'
  service etcd1 <<END
[Service]
User=k8s
Type=notify
WorkingDirectory=/var/lib/etcd/
ExecStart=/opt/k8s/bin/etcd --data-dir=/var/lib/etcd --name=kube-node1 \\
  --cert-file=$pair.pem --key-file=$pair-key.pem --trusted-ca-file=$ca --client-cert-auth \\
  --peer-cert-file=$pair.pem --peer-key-file=$pair-key.pem --peer-trusted-ca-file=$ca --peer-client-cert-auth \\
  --listen-peer-urls=$at:2380 --initial-advertise-peer-urls=$at:2380 \\
  --listen-client-urls=$at:2379,http://127.0.0.1:2379 --advertise-client-urls=$at:2379 \\
  --initial-cluster-token=etcd-cluster-0 --initial-cluster=kube-node1=$at:2380
Restart=on-failure

[Install]
WantedBy=multi-user.target
END
}
