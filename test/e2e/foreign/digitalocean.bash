# DigitalOcean's guide to etcd with Ansible: TLS in a private network, while the operator logs in at the public address.
# etcd runs as root from /opt/etcd/bin, which has mode 700. The lab needs --second-nic.
digitalocean() {
  local ssl=/etc/etcd/ssl peers='' member private
  CTL=(/opt/etcd/bin/etcdctl --endpoints "https://$(private_address etcd1):2379"
    --cacert $ssl/ca.crt --cert $ssl/server.crt --key $ssl/server.key)
  for member in $THEIR_HOSTS; do
    private=$(private_address "$member")
    issue "$member" "$member" "IP:$private,IP:127.0.0.1"
    also_known_as "$member" "$private"
    peers+=${peers:+,}$member=https://$private:2380
  done
  digitalocean_member() {
    local at tls
    at=https://$(private_address "$1")
    tls=$(printf '  %s\n' "cert-file: $ssl/server.crt" "key-file: $ssl/server.key" "trusted-ca-file: $ssl/ca.crt" 'client-cert-auth: true')
    programs "$1" /opt/etcd/bin
    give "$1" $ssl ca.pem:ca.crt "$1.pem:server.crt" "$1-key.pem:server.key"
    write "$1" /etc/etcd/etcd.conf.yaml <<END
data-dir: /var/lib/etcd/$1.etcd # one for each member
name: $1
initial-advertise-peer-urls: $at:2380
listen-peer-urls: $at:2380,https://127.0.0.1:2380
advertise-client-urls: $at:2379 # private
listen-client-urls: $at:2379,https://127.0.0.1:2379
initial-cluster: $peers
client-transport-security:
$tls
peer-transport-security:
$tls
END
    on "$1" sh -c "chmod 700 /opt/etcd /opt/etcd/bin && chmod 600 /etc/etcd/etcd.conf.yaml && install -d -m 755 /var/lib/etcd/$1.etcd"
    service "$1" <<'END'
[Service]
Type=notify
ExecStart=/opt/etcd/bin/etcd --config-file /etc/etcd/etcd.conf.yaml
Restart=always

[Install]
WantedBy=multi-user.target
END
  }
  everywhere digitalocean_member
}
