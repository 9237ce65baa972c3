# A hand-made member with TLS. Its key and its settings have mode 644, and only their directories protect them.
# Its peer port is on loopback, and the operator has an own /etc/profile.d/etcd.sh.
closed_directories() {
  local at ssl=/etc/etcd/ssl
  at=https://$(address etcd1):2379
  CTL=(/usr/local/bin/etcdctl --endpoints "$at" --cacert "$ssl/ca.pem" --cert "$ssl/etcd.pem" --key "$ssl/etcd-key.pem")
  issue etcd etcd "DNS:localhost,IP:127.0.0.1,$(joined IP:ADDRESS)"
  programs etcd1 /usr/local/bin
  give etcd1 $ssl ca.pem etcd.pem etcd-key.pem
  write etcd1 /etc/profile.d/etcd.sh <<<'export ETCDCTL_API=3'
  printf '%s\n' BACKUP_PASSWORD=hidden ETCD_NAME=vault ETCD_DATA_DIR=/srv/etcd/data ETCD_{LISTEN,ADVERTISE}_CLIENT_URLS="$at" \
    ETCD_{LISTEN,INITIAL_ADVERTISE}_PEER_URLS=https://localhost:2380 \
    ETCD_{,PEER_}{TRUSTED_CA_FILE=$ssl/ca,CERT_FILE=$ssl/etcd,KEY_FILE=$ssl/etcd-key}.pem | write etcd1 /etc/etcd/env
  for secret in ssl/admin.der ssl/password snapshot.db.gz; do write etcd1 /etc/etcd/$secret <<<hidden; done
  on etcd1 sh -c "useradd -r etcd && chmod 644 /etc/etcd/env /etc/etcd/*.gz $ssl/* &&
    install -d -m 750 -g etcd /etc/etcd && install -d -m 700 -o etcd -g etcd $ssl /srv/etcd"
  service etcd1 <<'END'
[Service]
Type=notify
User=etcd
EnvironmentFile=/etc/etcd/env
ExecStart=/usr/local/bin/etcd

[Install]
WantedBy=multi-user.target
END
}
