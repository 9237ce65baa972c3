# shellcheck shell=sh

get_from_member() { # URL PATH: prints the page. An HTTP error is a failure, and its message has the code
  ssl=/etc/etcd/ssl url=$1$2
  case $1 in https:*) set -- --cacert $ssl/client-ca.crt --cert $ssl/client/tls.crt --key $ssl/client/tls.key ;; *) set -- ;; esac
  curl -gfsS --noproxy '*' -m 5 "$@" "$url"
}

# Before etcd 3.6, only the metrics have the quota. The client port serves them too.
quota_at() { # URL: prints the quota of that member in bytes
  get_from_member "$1" /metrics | sed -n 's/^etcd_server_quota_backend_bytes //p'
}

# etcdctl cannot distinguish a disabled v2 API from a fault. Without that API, etcd answers with 404.
v2_keys_at() { # URL: prints the first key of the v2 API, or `none`, or an error. Empty directories do not count
  if page=$(get_from_member "$1" '/v2/keys/?recursive=true' 2>&1); then
    printf '%s\n' "$page" | grep -oE '"key":"([^"\\]|\\.)*","value"' | sed -n '1s/^"key":"\(.*\)","value"$/\1/p' | grep . || echo none
  else
    case $page in *'error: 404'*) echo none ;; *) printf '%s\n' "$page" | grep -m 1 '^curl:\|not found' ;; esac
  fi
}
