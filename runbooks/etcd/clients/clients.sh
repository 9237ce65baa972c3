# shellcheck shell=sh
# Whether authentication is on, and the connections and keys of clients.

all_newer_than_3_4() { # fails if a member does not answer
  statuses=$(etcdctl --command-timeout="${PROBE_TIMEOUT}s" endpoint status --cluster -w json 2>/dev/null) || return
  case $statuses in *'"version":"3.4.'*) return 1 ;; esac
}

# `auth status` is a raft entry, and etcd 3.4 crashes on it, also during an upgrade. A read with a certificate that has
# no user shows the state too. An adopted certificate can have a user, so a login that must fail follows.
auth_state() { # CERTIFICATE KEY: prints `on`, `off`, or etcdctl's error
  case $(all_newer_than_3_4 && etcdctl auth status 2>/dev/null) in
    'Authentication Status: true'*) echo on ;;
    'Authentication Status: false'*) echo off ;;
    *)
      # The value of the key is discarded, because a client can choose it.
      error=$({
        etcdctl --cert="$1" --key="$2" get x --consistency=s && etcdctl --user='no such:user' get x --consistency=s
      } 2>&1 >/dev/null) && echo off && return
      case $error in
        *'etcdserver: permission denied'* | *'user name is empty'* | *'authentication failed'*) echo on ;;
        *) printf '%s\n' "$error" | last_lines 1 ;;
      esac
      ;;
  esac
}

# Leaves out etcd, whose gateway connects to its own member, and HAProxy, backups and the runbooks.
program_sockets() { # PORT: prints the local address of each connection from this host to this port
  sockets=$(ss -Htnp state established "( dport = :$1 )") || return
  printf '%s\n' "$sockets" | sed -nE '/"(etcd|haproxy)"/d; s/^\S+\s+\S+\s+(\S+) .*pid=([0-9]+).*/\1 \2/p' |
    while read -r socket pid; do
      grep -qsazE '^SESSION=/run/etcd-runbooks/|/etcd-backup\.service' "/proc/$pid/environ" "/proc/$pid/cgroup" ||
        [ ! -d "/proc/$pid" ] || printf '%s\n' "$socket"
    done
}

has_keys() { # PREFIX...: prints `yes` or `no`
  for prefix; do
    key=$(etcdctl get --keys-only --limit=1 --prefix -- "$prefix") || return
    [ -z "$key" ] || { echo yes && return; }
  done
  echo no
}
