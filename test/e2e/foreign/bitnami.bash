# Bitnami's paths and variables (bitnami/containers): a script starts etcd, etcdctl is not on PATH, and root has a password.
# The unit is not Bitnami's. It has two environment files, and the later file wins.
bitnami() {
  local base=/opt/bitnami/etcd
  CTL=("$base/bin/etcdctl" --user root:Bitnami.Root)
  programs etcd1 $base/bin
  write etcd1 $base/conf/defaults.env <<END
ETCD_BASE_DIR=$base
ETCD_DAEMON_USER=etcd
ETCD_DATA_DIR=/bitnami/etcd/data
ETCD_LISTEN_CLIENT_URLS=http://0.0.0.0:2379
ETCD_ADVERTISE_CLIENT_URLS=http://127.0.0.1:2379
END
  write etcd1 $base/conf/site.env <<END
ETCD_ADVERTISE_CLIENT_URLS=http://$(address etcd1):2379
ETCD_ROOT_PASSWORD=Bitnami.Root
END
  printf '#!/bin/sh\nexec %s\n' $base/bin/etcd | write etcd1 /opt/bitnami/scripts/etcd/run.sh
  on etcd1 sh -c "useradd -r etcd && chmod +x /opt/bitnami/scripts/etcd/run.sh && chmod g+rwX /opt/bitnami &&
    install -d -m 775 /bitnami/etcd/data $base/certs"
  service etcd1 <<END
[Service]
Type=notify
User=etcd
EnvironmentFile=$base/conf/defaults.env
EnvironmentFile=-$base/conf/site.env
ExecStartPre=+/bin/mkdir -p /bitnami/etcd/data
ExecStartPre=+/bin/chown -R etcd /bitnami/etcd
ExecStart=/opt/bitnami/scripts/etcd/run.sh

[Install]
WantedBy=multi-user.target
END
  on etcd1 "${CTL[0]}" user add root:Bitnami.Root
  on etcd1 "${CTL[0]}" auth enable
}
