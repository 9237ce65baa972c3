# shellcheck shell=sh

# Before etcd 3.6, only the metrics have the quota. The client port serves them too.
quota_at() { # URL: prints the quota of that member in bytes
  ssl=/etc/etcd/ssl
  case $1 in https:*) set -- "$1" --cacert $ssl/client-ca.crt --cert $ssl/client/tls.crt --key $ssl/client/tls.key ;; esac
  url=$1
  shift
  curl -gfsS --noproxy '*' -m 5 "$@" "$url/metrics" | sed -n 's/^etcd_server_quota_backend_bytes //p'
}
