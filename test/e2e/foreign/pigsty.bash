# Pigsty (pgsty/pigsty, roles/etcd): its own package `etcd`, a configuration file, a log file, and /data with mode 777.
# The certificates have no key usages. Authentication is on, with a password for root.
pigsty() {
  CTL=(etcdctl --endpoints https://127.0.0.1:2379 --cacert /etc/etcd/ca.crt --cert /etc/etcd/server.crt
    --key /etc/etcd/server.key --user root:Etcd.Root)
  local at tls
  at=https://$(address etcd1)
  tls=$(printf '  %s\n' 'cert-file: "/etc/etcd/server.crt"' 'key-file:  "/etc/etcd/server.key"' 'trusted-ca-file: "/etc/etcd/ca.crt"')
  issue etcd-1 etcd-1 "IP:127.0.0.1,DNS:localhost,$(joined IP:ADDRESS),DNS:etcd-1" ''
  build_package etcd
  offer_package etcd1
  give etcd1 /etc/etcd ca.pem:ca.crt etcd-1.pem:server.crt etcd-1-key.pem:server.key
  write etcd1 /etc/etcd/etcd.conf <<END
# Ansible managed
name: etcd-1
data-dir: /data/etcd
#enable-v2: yes
initial-cluster-token: "etcd"
initial-cluster-state: "new"
initial-cluster: "etcd-1=$at:2380"
initial-advertise-peer-urls: "$at:2380"
listen-peer-urls: "$at:2380"
listen-client-urls: "$at:2379,https://127.0.0.1:2379"
advertise-client-urls: "$at:2379"
election-timeout: 1000
heartbeat-interval: 100
quota-backend-bytes: 17179869184
auto-compaction-mode: periodic
auto-compaction-retention: "24h"
client-transport-security:
$tls
peer-transport-security:
$tls
logger: zap
log-level: info
log-format: json
log-outputs:
  - "/var/log/etcd.log"
enable-log-rotation: true
log-rotation-config-json: '{"maxsize": 100, "maxage": 14, "compress": true}'
END
  write etcd1 /etc/profile.d/etcdctl.sh <<END
alias e="etcdctl"
export ETCDCTL_ENDPOINTS="$at:2379" ETCDCTL_CACERT=/etc/etcd/ca.crt
export ETCDCTL_CERT=/etc/etcd/server.crt ETCDCTL_KEY=/etc/etcd/server.key
END
  on etcd1 sh -ec 'apt-get -qq -y install etcd; install -d -m 777 /data; chown -R etcd:etcd /etc/etcd; chmod 750 /etc/etcd
    own() { install -o etcd -g etcd "$@"; }
    own -d -m 770 /var/lib/etcd; own -d -m 700 /data/etcd; own -m 644 /dev/null /var/log/etcd.log'
  service etcd1 /usr/lib/systemd/system <<'END'
[Service]
Type=notify
WorkingDirectory=/data/etcd
User=etcd
ExecStart=/usr/bin/etcd --config-file /etc/etcd/etcd.conf
Restart=on-failure
TimeoutStartSec=60
OOMScoreAdjust=-1000

[Install]
WantedBy=multi-user.target
END
  on etcd1 "${CTL[@]:0:9}" user add root:Etcd.Root
  on etcd1 "${CTL[@]:0:9}" auth enable
}
