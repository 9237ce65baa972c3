# shellcheck shell=dash
# Managed by etcd-runbooks. A change made here is undone by the next run.

# {% # bin is /opt/etcd/bin. etcdctls is /opt/etcd/bin/etcdctls, which 06-tls installs. %}
case ":$PATH:" in
  *:{{bin}}:*) ;;
  *) PATH=$PATH:{{bin}}; export PATH ;;
esac
# {% # True before 3.6. etcdctl 3.6 has only API v3, and prints a warning if the variable is set. %}
# {% if needsApiVersion %}
ETCDCTL_API=3
export ETCDCTL_API
# {% endif %}

# Without connection options, etcdctl connects to this host's cluster.
# {% # Exported variables would not work: etcdctl fails with "is shadowed by" if an option repeats a variable. %}
etcdctl() (
  own="${ETCDCTL_ENDPOINTS-}${ETCDCTL_CACERT-}${ETCDCTL_CERT-}${ETCDCTL_KEY-}"
  for word; do
    case $word in
      --) break ;;
      --endpoints | --endpoints=* | --cacert | --cacert=* | --cert | --cert=* | --key | --key=* | --insecure-transport | --insecure-transport=* | --insecure-skip-tls-verify | --insecure-skip-tls-verify=* | --discovery-srv | --discovery-srv=* | --discovery-srv-name | --discovery-srv-name=*) own=$word ;;
    esac
  done
  if [ -z "$own" ] && [ -x {{etcdctls}} ]; then exec {{etcdctls}} "$@"; fi
  # Another etcdctl may come earlier on PATH.
  PATH={{bin}}:$PATH
  command etcdctl "$@"
)
