# shellcheck shell=sh
# The first start of a cluster: marker files, discovery tokens and DNS records.

mark_bootstrap() { # MARKER [TOKEN]
  printf '%s' "${2-}" >"$1.new"
  switch_in "$1.new" "$1"
}

stop_unjoined() { # WAL UNIT: stops etcd, unless it has found its peers
  [ ! -e "$1" ] || die "the cluster has formed meanwhile; run the same command again"
  systemctl stop "$2"
  systemctl reset-failed "$2" 2>/dev/null || :
}

random_token() {
  od -An -N16 -tx1 /dev/urandom | tr -d ' \n'
}

# Each token_from_* registers the cluster size before it stores the token. So a stored token is always complete.

token_from_service() { # MARKER SIZE URL: a discovery service returns the token as a URL
  token=$(curl -fsS -m 20 "$3/new?size=$2" 2>"$SESSION/out") || die_with_output "no token from $3/new?size=$2"
  case $token in *[!a-zA-Z0-9.:/_%-]*) token='' ;; esac
  case $token in http://* | https://*) ;; *) die "$3 does not answer like a discovery service" ;; esac
  mark_bootstrap "$1" "$token"
}

token_from_etcd_v2() { # MARKER SIZE URL: the token is a new directory below URL
  token=$3/$(random_token)
  curl -fsS -m 20 -X PUT -d "value=$2" -o "$SESSION/out" "$token/_config/size" >&2 ||
    die "$3 did not accept a token. It must be a /v2/keys URL of an etcd with enable-v2"
  mark_bootstrap "$1" "$token"
}

token_from_etcd_v3() { # MARKER SIZE ETCDCTL...: for the v3 discovery of etcd 3.6
  marker=$1 size=$2 token=$(random_token)
  shift 2
  "$@" put "/_etcd/registry/$token/_config/size" "$size" >"$SESSION/out" 2>&1 || die_with_output "no token from the registry"
  mark_bootstrap "$marker" "$token"
}

# A minimal host has no DNS tool, so etcd itself looks up the records. Both commands fail right after the lookup:
# the first advertises a URL that no record has, and the second cannot listen.
look_up_srv() { # ETCD DISCOVERY_FLAGS...: prints etcd's log
  etcd=$1
  shift
  timeout 10 env -i "$etcd" --logger=zap --name=lookup --data-dir=/nonexistent "$@" \
    --listen-peer-urls=http://127.0.0.1:0 --initial-advertise-peer-urls=http://127.0.0.1:1 \
    --listen-client-urls=http://127.0.0.1:0 --advertise-client-urls=http://127.0.0.1:1 2>&1 || :
  timeout 10 env -i "$etcd" gateway start --insecure-discovery --listen-addr=nowhere "$@" 2>&1 || :
}
