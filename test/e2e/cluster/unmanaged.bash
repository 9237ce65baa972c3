# Sets up unmanaged clusters. $THEIRS has their CA and certificates, and CTL is their etcdctl command. Load after
# lab.bash.

# everywhere FUNCTION: calls it for all members in parallel, with the name and address
everywhere() {
  local member waiting=()
  for member in etcd1 etcd2 etcd3; do
    "$1" "$member" "$(address "$member")" &
    waiting+=($!)
  done
  for member in "${waiting[@]}"; do wait "$member"; done
}

# list SCHEME [PREFIX]: initial-cluster
list() {
  local n
  for n in 1 2 3; do printf '%s=%s://%s:2380\n' "${2-etcd}$n" "$1" "$(address "etcd$n")"; done | paste -sd,
}

# certificate NAME CN: issues a certificate for all members. The first call creates the CA
certificate() {
  local new=(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 3650) sans
  sans=DNS:localhost,IP:127.0.0.1,$(for n in 1 2 3; do echo "IP:$(address "etcd$n")"; done | paste -sd,)
  [ -e "$THEIRS/ca.pem" ] || "${new[@]}" -subj /CN=etcd-ca -keyout "$THEIRS/ca-key.pem" -out "$THEIRS/ca.pem"
  "${new[@]}" -CA "$THEIRS/ca.pem" -CAkey "$THEIRS/ca-key.pem" -subj "/CN=$2" -addext "subjectAltName=$sans" \
    -addext extendedKeyUsage=serverAuth,clientAuth -addext basicConstraints=critical,CA:FALSE \
    -keyout "$THEIRS/$1-key.pem" -out "$THEIRS/$1.pem"
}

# give HOST DIRECTORY FILE…: copies files from $THEIRS
give() {
  tar -C "$THEIRS" -c "${@:3}" | on "$1" sh -c "mkdir -p $2 && tar -C $2 -x --no-same-owner"
}

# programs HOST: etcd's release in /usr/local/bin
programs() {
  local version url
  version=$(sed -n 's/^ *version: //p' "$INVENTORY") url=$(sed -n 's/^ *url: //p' "$INVENTORY")
  on "$1" sh -c "curl -fsS $url/v$version/etcd-v$version-linux-$(dpkg --print-architecture).tar.gz |
    tar -xz -C /usr/local/bin --strip-components 1 --no-same-owner --wildcards 'etcd-*/etcd*'"
}

# service HOST: its unit, from standard input, enabled and started
service() { on "$1" sh -c 'cat >/etc/systemd/system/etcd.service && systemctl daemon-reload && systemctl enable --now etcd'; }

# Debian's package, with its defaults file, in plain http
debian() {
  CTL=(etcdctl)
  debian_member() {
    on "$1" sh -c 'apt-get -qq update && DEBIAN_FRONTEND=noninteractive apt-get -qq -y install etcd-server etcd-client &&
      systemctl stop etcd && rm -r /var/lib/etcd/default && cat >/etc/default/etcd' <<END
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
  for member in etcd1 etcd2 etcd3; do on "$member" systemctl start etcd --no-block; done
}

# kubespray on hosts: root, /etc/etcd.env, a certificate for each member and an admin's
kubespray() {
  local ssl=/etc/ssl/etcd/ssl
  CTL=(/usr/local/bin/etcdctl --cacert $ssl/ca.pem --cert $ssl/admin-node1.pem --key $ssl/admin-node1-key.pem)
  certificate admin-node1 etcd-admin-node1
  for n in 1 2 3; do certificate "member-node$n" "etcd-member-node$n"; done
  kubespray_member() {
    local own=member-node${1#etcd}
    programs "$1"
    give "$1" $ssl ca.pem ca-key.pem "$own.pem" "$own-key.pem" admin-node1.pem admin-node1-key.pem
    on "$1" sh -c 'cat >/etc/etcd.env' <<END
ETCD_DATA_DIR=/var/lib/etcd
ETCD_ADVERTISE_CLIENT_URLS=https://$2:2379
ETCD_INITIAL_ADVERTISE_PEER_URLS=https://$2:2380
ETCD_INITIAL_CLUSTER_STATE=new
ETCD_METRICS=basic
ETCD_LISTEN_CLIENT_URLS=https://$2:2379,https://127.0.0.1:2379
ETCD_ELECTION_TIMEOUT=5000
ETCD_HEARTBEAT_INTERVAL=250
ETCD_INITIAL_CLUSTER_TOKEN=k8s_etcd
ETCD_LISTEN_PEER_URLS=https://$2:2380
ETCD_NAME=$1
ETCD_PROXY=off
ETCD_INITIAL_CLUSTER=$(list https)
ETCD_AUTO_COMPACTION_RETENTION=8
ETCD_TRUSTED_CA_FILE=$ssl/ca.pem
ETCD_CERT_FILE=$ssl/$own.pem
ETCD_KEY_FILE=$ssl/$own-key.pem
ETCD_CLIENT_CERT_AUTH=true
ETCD_PEER_TRUSTED_CA_FILE=$ssl/ca.pem
ETCD_PEER_CERT_FILE=$ssl/$own.pem
ETCD_PEER_KEY_FILE=$ssl/$own-key.pem
ETCD_PEER_CLIENT_CERT_AUTH=True
END
    service "$1" <<'END'
[Unit]
Description=etcd
After=network.target

[Service]
Type=notify
User=root
EnvironmentFile=/etc/etcd.env
ExecStart=/usr/local/bin/etcd
NotifyAccess=all
Restart=always
RestartSec=10s
LimitNOFILE=40000

[Install]
WantedBy=multi-user.target
END
  }
  everywhere kubespray_member
}

# The githubixx role: flags in a long unit, certificates of one CA for servers and for peers
githubixx() {
  CTL=(/usr/local/bin/etcdctl --cacert /etc/etcd/ca-etcd.pem --cert /etc/etcd/cert-etcd-server.pem
    --key /etc/etcd/cert-etcd-server-key.pem)
  certificate cert-etcd-server etcd-server
  certificate cert-etcd-peer etcd-peer
  cp "$THEIRS/ca.pem" "$THEIRS/ca-etcd.pem"
  cp "$THEIRS/ca-key.pem" "$THEIRS/ca-etcd-key.pem"
  githubixx_member() {
    programs "$1"
    give "$1" /etc/etcd ca-etcd.pem ca-etcd-key.pem cert-etcd-server.pem cert-etcd-server-key.pem cert-etcd-peer.pem cert-etcd-peer-key.pem
    on "$1" sh -c 'useradd -r -s /bin/false etcd && install -d -o etcd -g etcd -m 700 /var/lib/etcd && chown -R etcd:etcd /etc/etcd'
    service "$1" <<END
[Unit]
Description=etcd
Documentation=https://github.com/etcd-io/etcd

[Service]
User=etcd
Group=etcd
ExecStart=/usr/local/bin/etcd \\
  --name=$1 \\
  --cert-file=/etc/etcd/cert-etcd-server.pem \\
  --key-file=/etc/etcd/cert-etcd-server-key.pem \\
  --trusted-ca-file=/etc/etcd/ca-etcd.pem \\
  --peer-cert-file=/etc/etcd/cert-etcd-peer.pem \\
  --peer-key-file=/etc/etcd/cert-etcd-peer-key.pem \\
  --peer-trusted-ca-file=/etc/etcd/ca-etcd.pem \\
  --advertise-client-urls=https://$2:2379 \\
  --initial-advertise-peer-urls=https://$2:2380 \\
  --listen-peer-urls=https://$2:2380 \\
  --listen-client-urls=https://$2:2379,https://127.0.0.1:2379 \\
  --peer-client-cert-auth=true \\
  --client-cert-auth=true \\
  --initial-cluster-token=etcd-cluster-0 \\
  --initial-cluster=$(list https) \\
  --initial-cluster-state=new \\
  --data-dir=/var/lib/etcd \\
  --wal-dir= \\
  --auto-compaction-retention=0 \\
  --snapshot-count=100000 \\
  --heartbeat-interval=100 \\
  --election-timeout=1000 \\
  --max-snapshots=5 \\
  --max-wals=5 \\
  --quota-backend-bytes=0 \\
  --logger=zap \\
  --log-outputs=systemd/journal \\
  --enable-v2=true

Restart=on-failure
RestartSec=5
Type=notify

[Install]
WantedBy=multi-user.target
END
  }
  everywhere githubixx_member
}

# A guide with flags, one shared certificate, http on loopback, and a separate WAL directory
flags() {
  CTL=(/usr/local/bin/etcdctl)
  certificate etcd etcd
  flags_member() {
    programs "$1"
    give "$1" /etc/etcd/ssl ca.pem etcd.pem etcd-key.pem
    service "$1" <<END
[Unit]
Description=Etcd Server
After=network.target

[Service]
Type=notify
WorkingDirectory=/var/lib/
ExecStart=/usr/local/bin/etcd --name=etcd-${1#etcd} \\
  --cert-file=/etc/etcd/ssl/etcd.pem --key-file=/etc/etcd/ssl/etcd-key.pem --trusted-ca-file=/etc/etcd/ssl/ca.pem \\
  --peer-cert-file=/etc/etcd/ssl/etcd.pem --peer-key-file=/etc/etcd/ssl/etcd-key.pem --peer-trusted-ca-file=/etc/etcd/ssl/ca.pem \\
  --listen-peer-urls=https://$2:2380 --initial-advertise-peer-urls=https://$2:2380 \\
  --listen-client-urls=https://$2:2379,http://127.0.0.1:2379 --advertise-client-urls=https://$2:2379 \\
  --initial-cluster-token=etcd-cluster --initial-cluster=$(list https etcd-) --initial-cluster-state=new \\
  --data-dir=/var/lib/etcd/default.etcd --wal-dir=/var/lib/etcd-wal
Restart=on-failure
LimitNOFILE=65536

[Install]
WantedBy=multi-user.target
END
  }
  everywhere flags_member
}

# A guide with an environment file and a dedicated user
environment() {
  CTL=(/usr/local/bin/etcdctl --cacert /etc/etcd/pki/ca.pem --cert /etc/etcd/pki/server.pem --key /etc/etcd/pki/server-key.pem)
  certificate server etcd-server
  environment_member() {
    programs "$1"
    give "$1" /etc/etcd/pki ca.pem server.pem server-key.pem
    on "$1" sh -c 'useradd -r etcd && install -d -o etcd -g etcd /data/etcd && chown -R etcd /etc/etcd && cat >/etc/etcd/etcd.conf' <<END
#[Member]
ETCD_NAME="$1"
ETCD_DATA_DIR="/data/etcd"
ETCD_LISTEN_PEER_URLS="https://$2:2380"
ETCD_LISTEN_CLIENT_URLS="https://$2:2379,https://127.0.0.1:2379"

#[Clustering]
ETCD_INITIAL_ADVERTISE_PEER_URLS="https://$2:2380"
ETCD_ADVERTISE_CLIENT_URLS="https://$2:2379"
ETCD_INITIAL_CLUSTER="$(list https)"
ETCD_INITIAL_CLUSTER_TOKEN="etcd-cluster"
ETCD_INITIAL_CLUSTER_STATE="new"
END
    service "$1" <<'END'
[Unit]
Description=Etcd Server
After=network-online.target

[Service]
Type=notify
User=etcd
EnvironmentFile=/etc/etcd/etcd.conf
ExecStart=/usr/local/bin/etcd \
  --cert-file=/etc/etcd/pki/server.pem --key-file=/etc/etcd/pki/server-key.pem --trusted-ca-file=/etc/etcd/pki/ca.pem \
  --peer-cert-file=/etc/etcd/pki/server.pem --peer-key-file=/etc/etcd/pki/server-key.pem \
  --peer-trusted-ca-file=/etc/etcd/pki/ca.pem --logger=zap
Restart=on-failure

[Install]
WantedBy=multi-user.target
END
  }
  everywhere environment_member
}
