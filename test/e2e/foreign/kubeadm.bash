# kubeadm's stacked etcd: a static pod with flags, and one CA for clients and peers. Each node has the CA key.
# The server and peer certificates have the node's name.
kubeadm() {
  local pki=/etc/kubernetes/pki/etcd member
  CTL=(/image/etcdctl --endpoints https://127.0.0.1:2379 --cacert $pki/ca.crt --cert $pki/client.crt --key $pki/client.key)
  issue apiserver-etcd-client kube-apiserver-etcd-client '' clientAuth
  for member in $THEIR_HOSTS; do
    for use in server peer; do
      issue "$member-$use" "cp${member#etcd}" "DNS:cp${member#etcd},DNS:localhost,IP:$(address "$member"),IP:127.0.0.1"
    done
  done
  kubeadm_member() {
    programs "$1" /image
    give "$1" $pki ca.pem:ca.crt ca-key.pem:ca.key apiserver-etcd-client.pem:client.crt apiserver-etcd-client-key.pem:client.key \
      "$1-server.pem:server.crt" "$1-server-key.pem:server.key" "$1-peer.pem:peer.crt" "$1-peer-key.pem:peer.key"
    container "$1" etcd --name="cp${1#etcd}" --data-dir=/var/lib/etcd --initial-cluster="$(list https cp)" \
      --advertise-client-urls="https://$2:2379" --listen-client-urls="https://127.0.0.1:2379,https://$2:2379" \
      --initial-advertise-peer-urls="https://$2:2380" --listen-peer-urls="https://$2:2380" \
      --listen-metrics-urls=http://127.0.0.1:2381 --snapshot-count=10000 \
      --client-cert-auth=true --trusted-ca-file=$pki/ca.crt --cert-file=$pki/server.crt --key-file=$pki/server.key \
      --peer-client-cert-auth=true --peer-trusted-ca-file=$pki/ca.crt --peer-cert-file=$pki/peer.crt --peer-key-file=$pki/peer.key
  }
  everywhere kubeadm_member
}
