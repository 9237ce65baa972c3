# `etcdadm init` (kubernetes-retired/etcdadm): programs in /opt/bin, and the full host name as the member's name.
# The peer certificate has no loopback address. Clients have a certificate of their own.
etcdadm() {
  local pki=/etc/etcd/pki name=ip-10-0-0-1.ec2.internal at
  at=$(address etcd1)
  CTL=(/opt/bin/etcdctl --cacert $pki/ca.crt --cert $pki/etcdctl-etcd-client.crt --key $pki/etcdctl-etcd-client.key)
  issue server $name "DNS:$name,IP:$at,IP:127.0.0.1"
  issue peer $name "DNS:$name,IP:$at"
  issue client $name-etcdctl '' clientAuth
  give etcd1 $pki ca.pem:ca.crt ca-key.pem:ca.key server.pem:server.crt server-key.pem:server.key peer.pem:peer.crt \
    peer-key.pem:peer.key client.pem:etcdctl-etcd-client.crt client-key.pem:etcdctl-etcd-client.key
  programs etcd1 /opt/bin
  write etcd1 /etc/etcd/etcd.env <<END
ETCD_NAME=$name

ETCD_INITIAL_CLUSTER=$name=https://$at:2380
ETCD_INITIAL_CLUSTER_TOKEN=5e1d0c72
ETCD_INITIAL_CLUSTER_STATE=new
ETCD_INITIAL_ADVERTISE_PEER_URLS=https://$at:2380
ETCD_LISTEN_PEER_URLS=https://$at:2380
ETCD_ADVERTISE_CLIENT_URLS=https://$at:2379
ETCD_LISTEN_CLIENT_URLS=https://$at:2379,https://127.0.0.1:2379

ETCD_CLIENT_CERT_AUTH=true
ETCD_CERT_FILE=$pki/server.crt
ETCD_KEY_FILE=$pki/server.key
ETCD_TRUSTED_CA_FILE=$pki/ca.crt
ETCD_PEER_CLIENT_CERT_AUTH=true
ETCD_PEER_CERT_FILE=$pki/peer.crt
ETCD_PEER_KEY_FILE=$pki/peer.key
ETCD_PEER_TRUSTED_CA_FILE=$pki/ca.crt

ETCD_DATA_DIR=/var/lib/etcd
ETCD_STRICT_RECONFIG_CHECK=true
GOMAXPROCS=2
END
  service etcd1 <<'END'
[Unit]
Conflicts=etcd-member.service etcd2.service

[Service]
EnvironmentFile=/etc/etcd/etcd.env
ExecStart=/opt/bin/etcd
Type=notify
TimeoutStartSec=0
Restart=on-failure
IOSchedulingClass=best-effort
IOSchedulingPriority=2

[Install]
WantedBy=multi-user.target
END
}
