# shellcheck shell=sh
# The first start of a cluster: marker files, discovery tokens and DNS records.

# Shown as: write the marker file $1
write_bootstrap_marker() { # MARKER [TOKEN]
  rm -f "$1.new"
  printf '%s' "${2-}" >"$1.new"
  switch_in "$1.new" "$1"
}

random_token() {
  od -An -N16 -tx1 /dev/urandom | tr -d ' \n'
}

require_token_url() { # TOKEN SERVICE: a discovery service returns the token as a URL
  case $1 in
    *[!a-zA-Z0-9.:/_%-]*) ;;
    http://* | https://*) return 0 ;;
  esac
  die "$2 does not answer like a discovery service"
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
