# APISIX's installation guide: no unit and no settings. etcd listens on loopback, and has its data in /root/default.etcd.
nohup_etcd() {
  CTL=(etcdctl)
  programs etcd1 /usr/bin
  on etcd1 sh -c 'nohup etcd </dev/null >/tmp/etcd.log 2>&1 &'
}
