# The Ansible role githubixx.etcd: quoted flags with etcd's defaults, some empty, and the v2 API without keys.
# It keeps its download in /opt/etcd. One CA issues a certificate for servers and another for peers.
githubixx() {
  local sans at=/etc/etcd
  CTL=(/usr/local/bin/etcdctl --cacert $at/ca-etcd.pem --cert $at/cert-etcd-server.pem --key $at/cert-etcd-server-key.pem)
  sans=DNS:localhost,IP:127.0.0.1,$(joined IP:ADDRESS)
  issue cert-etcd-server etcd-server "$sans"
  issue cert-etcd-peer etcd-peer "$sans"
  githubixx_member() {
    programs "$1" "/opt/etcd/etcd-v$(release_version)-linux-amd64"
    give "$1" $at ca.pem:ca-etcd.pem ca-key.pem:ca-etcd-key.pem cert-etcd-{server,peer}{,-key}.pem
    on "$1" sh -c "cp /opt/etcd/*/* /usr/local/bin && useradd -r -s /bin/false etcd &&
      install -d -o etcd -g etcd -m 700 /var/lib/etcd && chown -R etcd:etcd $at /opt/etcd"
    service "$1" <<END
[Unit]
Description=etcd

[Service]
User=etcd
Group=etcd
ExecStart=/usr/local/bin/etcd \\
  --name="$1" \\
  --cert-file="$at/cert-etcd-server.pem" --key-file="$at/cert-etcd-server-key.pem" \\
  --peer-cert-file="$at/cert-etcd-peer.pem" --peer-key-file="$at/cert-etcd-peer-key.pem" \\
  --trusted-ca-file="$at/ca-etcd.pem" --peer-trusted-ca-file="$at/ca-etcd.pem" \\
  --advertise-client-urls="https://$2:2379" --initial-advertise-peer-urls="https://$2:2380" \\
  --listen-peer-urls="https://$2:2380" --listen-client-urls="https://$2:2379,https://127.0.0.1:2379" \\
  --peer-client-cert-auth="true" --client-cert-auth="true" \\
  --initial-cluster-token="etcd-cluster-0" --initial-cluster="$(list https)" --initial-cluster-state="new" \\
  --data-dir="/var/lib/etcd" --wal-dir="" --discovery-srv="" \\
  --auto-compaction-retention="0" --snapshot-count="100000" --heartbeat-interval="100" --election-timeout="1000" \\
  --max-snapshots="5" --max-wals="5" --quota-backend-bytes="0" \\
  --logger="zap" --log-outputs="systemd/journal" --enable-v2="true" \\

Restart=on-failure
RestartSec=5
Type=notify
ProtectHome=true
PrivateTmp=true
ProtectSystem=full

[Install]
WantedBy=multi-user.target
END
  }
  everywhere githubixx_member
}
