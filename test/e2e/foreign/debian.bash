# Debian's packages etcd-server and etcd-client, with plain http. The installation starts a member with all defaults.
debian_install() {
  on "$1" sh -c 'apt-get -qq update && DEBIAN_FRONTEND=noninteractive apt-get -qq -y install etcd-server etcd-client'
}

# That member, opened for clients. It keeps the peer URL http://localhost:2380, and never compacts.
debian_default() {
  CTL=(etcdctl)
  debian_install etcd1
  on etcd1 sh -c 'cat >>/etc/default/etcd && systemctl restart etcd' <<END
ETCD_LISTEN_CLIENT_URLS="http://0.0.0.0:2379"
ETCD_ADVERTISE_CLIENT_URLS="http://$(address etcd1):2379"
END
}

# A cluster in its place.
debian() {
  CTL=(etcdctl)
  debian_member() {
    debian_install "$1"
    on "$1" sh -c 'systemctl stop etcd && rm -r /var/lib/etcd/default && cat >/etc/default/etcd' <<END
ETCD_NAME="node${1#etcd}"
ETCD_LISTEN_PEER_URLS="http://$2:2380"
ETCD_LISTEN_CLIENT_URLS="http://$2:2379,http://127.0.0.1:2379"
ETCD_INITIAL_ADVERTISE_PEER_URLS="http://$2:2380"
ETCD_ADVERTISE_CLIENT_URLS="http://$2:2379"
ETCD_INITIAL_CLUSTER="$(list http node)"
ETCD_INITIAL_CLUSTER_TOKEN="shop"
END
  }
  everywhere debian_member
  for member in $THEIR_HOSTS; do on "$member" systemctl start etcd --no-block; done
}

# Many guides to Patroni put the data below the package's /var/lib/etcd, which belongs to etcd and has mode 700.
debian_for_patroni() {
  debian_default
  on etcd1 sh -c 'echo ETCD_DATA_DIR=/var/lib/etcd/postgresql >>/etc/default/etcd && systemctl restart etcd'
}
