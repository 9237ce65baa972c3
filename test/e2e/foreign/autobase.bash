# Autobase (vitabaks/autobase, roles/etcd): an environment file, `bash -c` in the unit, and one certificate for all.
autobase() {
  local tls=/etc/etcd/tls
  CTL=(/usr/local/bin/etcdctl --endpoints https://127.0.0.1:2379 --cacert $tls/ca.crt --cert $tls/server.crt --key $tls/server.key)
  issue server etcd "$(joined DNS:pgnode0NUMBER,IP:ADDRESS),DNS:localhost,IP:127.0.0.1"
  autobase_member() {
    programs "$1" /usr/local/bin
    give "$1" $tls ca.pem:ca.crt ca-key.pem:ca.key server.pem:server.crt server-key.pem:server.key
    write "$1" /etc/etcd/etcd.conf <<END
ETCD_NAME="pgnode0${1#etcd}"
ETCD_LISTEN_CLIENT_URLS="https://$2:2379,https://127.0.0.1:2379"
ETCD_ADVERTISE_CLIENT_URLS="https://$2:2379"
ETCD_LISTEN_PEER_URLS="https://$2:2380"
ETCD_INITIAL_ADVERTISE_PEER_URLS="https://$2:2380"
ETCD_INITIAL_CLUSTER_TOKEN="etcd-postgres-cluster"
ETCD_INITIAL_CLUSTER="$(list https pgnode0)"
ETCD_INITIAL_CLUSTER_STATE="new"
ETCD_DATA_DIR="/var/lib/etcd"
ETCD_ELECTION_TIMEOUT="5000"
ETCD_HEARTBEAT_INTERVAL="1000"
ETCD_INITIAL_ELECTION_TICK_ADVANCE="false"
ETCD_AUTO_COMPACTION_RETENTION="1"
$(for side in ETCD ETCD_PEER; do
      printf "${side}_%s\n" "CERT_FILE=\"$tls/server.crt\"" "KEY_FILE=\"$tls/server.key\"" \
        "TRUSTED_CA_FILE=\"$tls/ca.crt\"" 'CLIENT_CERT_AUTH="true"'
    done)
ETCD_TLS_MIN_VERSION="TLS1.2"
END
    on "$1" sh -c "useradd -M -s /usr/sbin/nologin etcd && install -d -o etcd -m 700 /var/lib/etcd &&
      chown -R etcd:etcd $tls && chmod 400 $tls/*.key"
    service "$1" <<'END'
[Unit]
Description=Etcd Server
After=network-online.target

[Service]
Type=notify
WorkingDirectory=/var/lib/etcd
EnvironmentFile=-/etc/etcd/etcd.conf
User=etcd
ExecStart=/bin/bash -c "GOMAXPROCS=$(nproc) /usr/local/bin/etcd"
Restart=on-failure
StartLimitInterval=0
LimitNOFILE=65536
# The role has -20, which a container may not allow.
Nice=1

[Install]
WantedBy=multi-user.target
END
  }
  everywhere autobase_member
}
