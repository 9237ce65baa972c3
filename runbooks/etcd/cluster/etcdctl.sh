# shellcheck shell=sh
# Runs etcdctl on a member's host, with the right scheme and certificates.

loaded_settings() { # prints the settings that etcd started with; during a rolling restart these can be the old files
  root=''
  if [ -e /var/lib/etcd-runbooks/kept/etcd.service/.paths ] &&
    find /etc/etcd/etcd.yaml /etc/default/etcd /etc/systemd/system/etcd.service \
      -newer /run/systemd/units/invocation:etcd.service 2>/dev/null | grep -q .; then
    root=/var/lib/etcd-runbooks/kept/etcd.service
  fi
  cat "$root/etc/etcd/etcd.yaml" "$root/etc/default/etcd" "$root/etc/systemd/system/etcd.service" 2>/dev/null
}

uses_tls() { # whether the client port uses TLS
  loaded_settings | grep -qE '^client-transport-security|^ETCD_CERT_FILE=|--cert-file='
}

client_scheme() { # prints http or https
  if uses_tls; then echo https; else echo http; fi
}

find_etcdctl() { # sets $etcdctl; prefers the binary next to the unit's etcd
  etcdctl=$(sed -nE 's,^ExecStart=(/[^ ]*/)etcd( .*)?$,\1etcdctl,p' /etc/systemd/system/etcd.service 2>/dev/null) || :
  [ -x "$etcdctl" ] || etcdctl=$(systemctl show -p ExecStart etcd.service 2>/dev/null | sed -nE 's,^ExecStart=[{] path=(/[^ ]*/)etcd ;.*,\1etcdctl,p')
  [ -x "$etcdctl" ] || etcdctl=${INSTALL_BIN-}/etcdctl # with style flags, a new member has no unit yet
  [ -x "$etcdctl" ] || etcdctl=$(unset -f etcdctl && command -v etcdctl) || etcdctl=$(etcdctl_of_process)
}

# For a unit that starts a script. A process can choose its program, so only root may control the path.
etcdctl_of_process() ( # prints the etcdctl next to the running etcd
  exec 2>/dev/null
  program=$(readlink "/proc/$(systemctl show -p MainPID --value etcd.service)/exe") || exit
  path=${program%/*}/etcdctl
  while [ "$path" ]; do
    find "$path" -maxdepth 0 -user root -perm -u+x ! -perm -o+w \( -group root -o ! -perm -g+w \) | grep -q . || exit
    path=${path%/*}
  done
  printf '%s\n' "${program%/*}/etcdctl"
)

# A short request is faster without garbage collection. A snapshot without it would need gigabytes of memory.
etcdctl_with() { # OPTIONS AND WORDS...
  { is_about_users "$@" && [ -x "${etcdctl-}" ]; } || find_etcdctl || {
    echo 'there is no etcdctl on this host' >&2
    return 1
  }
  case " $* " in
    *' endpoint status '* | *' member list '* | *' alarm list '*) gc=off ;;
    *) gc=100 ;;
  esac
  if is_about_users "$@"; then
    NO_PROXY='*' GOMAXPROCS=1 GOGC=off timeout --foreground 15 "$etcdctl" --dial-timeout=3s --command-timeout=5s "$@" && return
    etcdctl_exit=$?
    [ $etcdctl_exit = 124 ] || return $etcdctl_exit
    echo 'Error: context deadline exceeded' >&2
    return 1
  fi
  NO_PROXY='*' GOMAXPROCS=1 GOGC=$gc "$etcdctl" --dial-timeout=3s --command-timeout=5s "$@"
}

# These commands ignore --command-timeout. They would wait for ever for a member that rejects the certificate.
is_about_users() { # OPTIONS AND WORDS...
  for argument; do
    case $argument in -*) ;; user | role | auth) return 0 ;; *) return 1 ;; esac
  done
  return 1
}

etcdctl_over() { # SCHEME URL WORDS...
  scheme=$1 endpoint=$1://${2#*//} ssl=/etc/etcd/ssl
  shift 2
  [ "$scheme" = http ] ||
    set -- --cacert=$ssl/client-ca.crt --cert=$ssl/client/tls.crt --key=$ssl/client/tls.key "$@"
  etcdctl_with --endpoints="$endpoint" "$@"
}

etcdctl_at() { # URL WORDS...: replaces the scheme of the URL with the scheme of this host's member
  etcdctl_over "$(client_scheme)" "$@"
}

# Loopback also works while a member's address changes. But a certificate from pki.from may not cover it.
# Hosts may have no openssl. The patterns are the names 127.0.0.1 and localhost in DER (RFC 5280 section 4.2.1.6).
own_address() { # prints an address of this host's member that its server certificate covers
  case $(sed -n '/^-----END/q; /^-----/!p' /etc/etcd/ssl/server/tls.crt 2>/dev/null | base64 -d | od -An -v -tx1 | tr -d '\n') in
    '' | *' 87 04 7f 00 00 01'*) echo 127.0.0.1 ;;
    *' 82 09 6c 6f 63 61 6c 68 6f 73 74'*) echo localhost ;;
    *) loaded_settings | sed -nE 's/^[^#]*advertise[-_]client[-_]urls[=: "]+https?:..([^,]*):[0-9]+.*/\1/Ip' | head -n 1 ;;
  esac
}

# A new etcd.clientPort opens only with the restart, and closes again with a rollback.
own_port() { # prints the client port of this host's member; the inventory's port wins, because a file may be left over
  ports=$(loaded_settings | sed -nE 's/^[^#]*listen[-_]client[-_]urls[=: "]+[^ ,]*:([0-9]+).*/\1/Ip')
  case $ports in
    '' | "${CLIENT_PORT:?}") printf '%s\n' "$CLIENT_PORT" ;;
    *) printf '%s\n' "$ports" | grep -xm 1 "$CLIENT_PORT" || printf '%s\n' "$ports" | head -n 1 ;;
  esac
}

etcdctl() { # [--endpoints=ADDRESS:PORT] WORDS...: asks this host's member by default
  case ${1-} in
    --endpoints=*) at=${1#*=} && shift ;;
    # These come by the hundred, and a script with them restarts no member. The search takes as long as a request.
    user | role)
      etcdctl_over "${scheme_for_users:=$(client_scheme)}" "${at_for_users:=$(own_address):$(own_port)}" "$@"
      return
      ;;
    *) at=$(own_address):$(own_port) ;;
  esac
  etcdctl_at "$at" "$@"
}

# A try that timed out may have been committed. So the pattern must also match the output of a second try.
must_print() { # PATTERN COMMAND...: retries while the member is unavailable, until the script times out
  wanted=$1
  shift
  awaiting "this works: $*"
  until got=$("$@" 2>"$SESSION/out"); do
    grep -qE 'Unavailable|[Dd]eadline ?[Ee]xceeded' "$SESSION/out" || die_with_output "failed: $*"
    cp "$SESSION/out" "$SESSION/last"
    pause 0.2
  done
  trap - TERM
  # shellcheck disable=SC2254 # a pattern
  case $got in $wanted) ;; *) die "expected '$wanted', read '$got'" ;; esac
}

peer_scheme() { # prints http or https, as the member's settings have it
  if grep -qsiE 'listen[-_]peer[-_]urls[:=" ]+https' /etc/etcd/etcd.yaml /etc/default/etcd /etc/systemd/system/etcd.service; then
    echo https
  else
    echo http
  fi
}

advertises_peer() { # ADDRESS:PORT: whether the member's settings have this peer URL
  grep -hsiE '^[^#]*advertise[-_]peer[-_]urls' /etc/etcd/etcd.yaml /etc/default/etcd /etc/systemd/system/etcd.service | grep -qwF "//$1"
}

# The leader's last attempts at an old peer URL can time out after the member has connected. The leader then counts the
# member as disconnected, and refuses new members, until the member opens its streams again. etcd does so immediately.
# Shown as: after $2 s, close etcd's connections to the peers' port $1, with ss -K
reconnect_to_peers() { # PORT SECONDS
  pause "$2"
  own_connections "$1" | while read -r address; do
    ss -K -Htn state established "( sport = :${address##*:} and dport = :$1 )" >/dev/null 2>&1 || :
  done
}

# etcd refuses a change of its members for some seconds after another change, or while a member connects.
retry_unless() { # ERROR COMMAND...: repeats the command until it succeeds, or this error shows that nothing is left to do
  harmless=$1
  shift
  until_ok "this succeeds: $*" is_done "$@"
}

is_done() { # COMMAND...: until_ok collects its output
  "$@" || grep -q "$harmless" "$SESSION/out"
}

# Only the role root may ask for a hash. etcd then refuses a future revision immediately: it reads no key, and needs no leader.
etcdctl_error() { # prints why the etcdctl of the runbooks cannot manage this host's member, or nothing
  systemctl is-active -q etcd.service || return 0
  error=$(etcdctl --command-timeout=3s endpoint hashkv --rev=9223372036854775807 2>&1) && return
  case $error in *'future revision'*) ;; *) printf '%s\n' "$error" | last_lines 3 ;; esac
}
