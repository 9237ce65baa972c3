#!/bin/sh
# Managed by etcd-runbooks. A change made here is undone by the next run.
# etcdctl for the cluster {{cluster|raw}}, from {{member|raw}}. Your own options override these defaults.
set -u
# {% # Such as /opt/etcd/3.7.5/etcdctl, https://10.0.0.11:2379, and that URL of all members, with commas. %}
etcdctl={{etcdctl}}
here={{ownEndpoint}}
all={{allEndpoints}}

# Connect to the members directly, even if this login has a proxy.
export NO_PROXY='*'
# etcdctl fails if a setting is both an option and a variable.
unset ETCDCTL_API ETCDCTL_ENDPOINTS ETCDCTL_CACERT ETCDCTL_CERT ETCDCTL_KEY ETCDCTL_INSECURE_TRANSPORT ETCDCTL_INSECURE_SKIP_TLS_VERIFY ETCDCTL_DISCOVERY_SRV ETCDCTL_DISCOVERY_SRV_NAME
# {% # True before 3.6. etcdctl 3.6 has only API v3, and prints a warning if the variable is set. %}
# {% if needsApiVersion %}
ETCDCTL_API=3
export ETCDCTL_API
# {% endif %}

endpoints=$all
# {% if usesTls %}
key=/etc/etcd/ssl/client/tls.key
if ! [ -r "$key" ]; then
  printf '%s\n' "etcdctls: you may not read $key, so no certificate is sent; try: sudo $0" >&2
  exec "$etcdctl" "$@"
fi
# If an option is repeated, the last value applies.
set -- --cacert=/etc/etcd/ssl/client-ca.crt --cert=/etc/etcd/ssl/client/tls.crt --key="$key" "$@"
# {% endif %}

for word; do
  case $word in
    --) break ;;
    # {% # snapshot refuses several endpoints, and defrag would block each member in turn. %}
    snapshot | defrag) endpoints=$here ;;
    # etcdctl would use both lists of endpoints.
    --endpoints | --endpoints=* | --discovery-srv | --discovery-srv=*) exec "$etcdctl" "$@" ;;
  esac
done
exec "$etcdctl" --endpoints="$endpoints" "$@"
