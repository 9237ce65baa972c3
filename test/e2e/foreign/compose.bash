# Single members from Compose files. Further arguments replace a flag or a variable, as an edit of the file would.

# Milvus (milvus-io/milvus, deployments/docker): advertises loopback, has a quota of 4 GiB, and flags with one dash.
compose_milvus() { # [FLAG…]
  CTL=(/image/etcdctl)
  on etcd1 test -d /image || programs etcd1 /image
  container etcd1 ETCD_AUTO_COMPACTION_MODE=revision ETCD_AUTO_COMPACTION_RETENTION=1000 \
    ETCD_QUOTA_BACKEND_BYTES=4294967296 ETCD_SNAPSHOT_COUNT=50000 \
    etcd -advertise-client-urls=http://127.0.0.1:2379 -listen-client-urls http://0.0.0.0:2379 --data-dir /etcd "$@"
}

# APISIX (apache/apisix-docker, example): only variables, the v2 API, and a name that only the Compose network knows.
compose_apisix() { # [VARIABLE=VALUE…]
  CTL=(/image/etcdctl)
  on etcd1 test -d /image || programs etcd1 /image
  container etcd1 ETCD_DATA_DIR=/bitnami/etcd/data ETCD_ENABLE_V2=true ALLOW_NONE_AUTHENTICATION=yes \
    ETCD_ADVERTISE_CLIENT_URLS=http://etcd:2379 ETCD_LISTEN_CLIENT_URLS=http://0.0.0.0:2379 "$@" etcd
}
