# A member that a reader built by hand from 01 to 05 and the templates. It has the paths of a managed member, but real
# directories in place of links, and the “Managed by” line of the template. Its server certificate is only valid for servers.
by_hand() {
  local ssl=/etc/etcd/ssl release at
  release=/opt/etcd/$(release_version) at=https://$(address etcd1)
  CTL=(/opt/etcd/bin/etcdctl --endpoints "$at:2379" --cacert $ssl/client-ca.crt --cert $ssl/client/tls.crt --key $ssl/client/tls.key)
  issue server etcd1 "DNS:etcd1,$(joined IP:ADDRESS)" serverAuth
  issue admin root '' clientAuth
  CA=peer-ca issue peer etcd1 "DNS:etcd1,$(joined IP:ADDRESS)"
  give etcd1 $ssl ca.pem:client-ca.crt peer-ca.pem:peer-ca.crt server.pem:server/tls.crt server-key.pem:server/tls.key \
    peer.pem:peer/tls.crt peer-key.pem:peer/tls.key admin.pem:client/tls.crt admin-key.pem:client/tls.key
  on etcd1 sh -ec "$(unpack "$release" etcd etcdctl etcdutl)
    mkdir /opt/etcd/bin; ln -s $release/* /opt/etcd/bin/
    useradd --system --user-group --home-dir /var/lib/etcd --shell /usr/sbin/nologin etcd
    install -d -o etcd -g etcd -m 700 /var/lib/etcd/etcd1.etcd; chown etcd $ssl/server/tls.key $ssl/peer/tls.key"
  write etcd1 /etc/etcd/etcd.yaml <<END
name: etcd1
data-dir: /var/lib/etcd/etcd1.etcd
listen-peer-urls: $at:2380
listen-client-urls: $at:2379,https://127.0.0.1:2379
initial-advertise-peer-urls: $at:2380
advertise-client-urls: $at:2379
initial-cluster: $(list https)
initial-cluster-token: mine
client-transport-security:
  { cert-file: $ssl/server/tls.crt, key-file: $ssl/server/tls.key, trusted-ca-file: $ssl/client-ca.crt, client-cert-auth: true }
peer-transport-security:
  { cert-file: $ssl/peer/tls.crt, key-file: $ssl/peer/tls.key, trusted-ca-file: $ssl/peer-ca.crt, client-cert-auth: true }
END
  service etcd1 <<END
$(grep 'Managed by' "$ROOT/runbooks/templates/etcd.service")

[Service]
Type=notify
User=etcd
Group=etcd
ExecStart=/opt/etcd/bin/etcd --config-file /etc/etcd/etcd.yaml
Restart=on-failure

[Install]
WantedBy=multi-user.target
END
}
