# shellcheck shell=sh
# shellcheck disable=SC2154 # $place and $name come from split
# Certificates on a host.

# Sets $anchors, the directory for local CAs on Debian or RHEL, and the $extension of its files.
find_trust_store() {
  if command -v update-ca-certificates >/dev/null; then
    anchors=/usr/local/share/ca-certificates extension=crt
  elif command -v update-ca-trust >/dev/null; then
    anchors=/etc/pki/ca-trust/source/anchors extension=pem
  else
    return 1
  fi
}

# Exists until the trust store is rebuilt, so a killed run resumes.
TRUST_STORE_MARKER=/var/lib/etcd-runbooks/trust-store

# Prints the CAs of one cluster. It matches only one digit, because another cluster's name may have the same prefix.
read_trust_store() { # NAME
  find_trust_store || {
    echo none
    return
  }
  for anchor in "$anchors/$1"-[0-9]."$extension"; do [ ! -f "$anchor" ] || cat "$anchor"; done
  [ ! -e "$TRUST_STORE_MARKER" ] || echo unfinished
}

# Shown as: write the CAs $1-* to the system trust store, and rebuild it
update_trust_store() { # NAME CERTIFICATE...: replaces the CAs NAME-1, NAME-2 …
  trusted=$1
  shift
  find_trust_store || die 'neither update-ca-certificates nor update-ca-trust is installed'
  mkdir -p "$anchors" "${TRUST_STORE_MARKER%/*}"
  : >"$TRUST_STORE_MARKER"
  flush_name "$TRUST_STORE_MARKER"
  rm -f "$anchors/$trusted"-[0-9]."$extension"
  number=0
  for certificate in "$@"; do
    number=$((number + 1))
    put_file "$anchors/$trusted-$number.$extension" 0644 root root "$(sha256sum <"$SESSION/$certificate" | cut -c1-64)" "$certificate"
  done
  case $extension in
    crt) update-ca-certificates --fresh ;; # --fresh deletes the links to removed CAs
    *) update-ca-trust ;;
  esac >"$SESSION/out" 2>&1 || {
    tail -n 5 "$SESSION/out" >&2
    die 'the trust store could not be rebuilt'
  }
  rm "$TRUST_STORE_MARKER"
}

# Shown as: write a certificate and its key to $1 (key: $3 $4:$5)
put_pair() { # DIRECTORY VERSION MODE OWNER GROUP FORM CERTIFICATE KEY: switches both files with one rename. VERSION has 8 characters
  split "$1"
  versions=$place/.$name
  made=$versions-$2
  [ -d "$made" ] || mkdir -m 755 "$made"
  : >>"$made/.sums" # identifies a managed version, also after a kill
  case $6 in
    joined) private=tls.pem key=$SESSION/joined && cat "$SESSION/$7" "$SESSION/$8" >"$key" ;;
    *) private=tls.key key=$SESSION/$8 ;;
  esac
  install -m "$3" -o "$4" -g "$5" "$key" "$made/$private"
  install -m 644 "$SESSION/$7" "$made/tls.crt"
  (cd "$made" && sha256sum tls.crt "$private" >.sums && exec sync ./* .sums .)
  before=''
  [ ! -L "$1" ] || before=$(readlink "$1")
  put_link "$1" "${made##*/}"
  # After a killed run, a rollback needs an older version.
  verified=$(readlink "$KEPT"/*"$1") || :
  for old in "$versions"-????????; do
    case ${old##*/} in
      "${made##*/}" | "$before" | "$verified") ;;
      *) [ ! -e "$old/.sums" ] || rm -rf "$old" ;;
    esac
  done
}

own_connections() { # PORT: prints the local address of each connection that etcd has opened to this port
  ss -Htnp state established "( dport = :$1 )" | grep -F ",pid=$(systemctl show -p MainPID --value etcd.service)," | awk '{ print $3 }'
}

# A client that reconnects can get the same port again, but the socket has a new cookie.
# The connection of etcd's HTTP gateway to its own member stays. A gateway's watch ends with the connection of its client.
# An old Patroni repeats a request whose connection closes, but demotes PostgreSQL after an error from the gateway.
client_sockets() { # PORT: prints the cookie and the remote address of each connection
  own=$(own_connections "$1")
  sockets=$(ss -Htne state established "( sport = :$1 )") || return
  printf %s "$sockets" | OWN=$own awk '
    BEGIN { split(ENVIRON["OWN"], all); for (at in all) is_own[all[at]] }
    { address = $4; if (sub(/^\[::ffff:/, "", address)) sub(/\]/, "", address) }
    !(address in is_own) { match($0, /sk:[0-9a-f]+/); print substr($0, RSTART, RLENGTH), $4 }'
}

# kube-apiserver has 60 connections to each member, and stalls if all of them need a TLS handshake at the same time.
close_sockets() { # PORT FILE: closes these client sockets in up to 50 batches, and fails if any stays open
  sed 's/.*:/or dport = :/' "$2" | xargs -r -L $(($(wc -l <"$2") / 50 + 1)) | while read -r _ batch; do
    ss -K -Htn state established "( sport = :$1 and ( $batch ) )" >/dev/null 2>&1 || :
    sleep 0.1
  done
  ! client_sockets "$1" | grep -qxFf "$2"
}

# Shown as: close all client connections to port $2, with ss -K
close_connections() { # MARKER PORT: tries twice, then writes `restart` to the marker file
  client_sockets "$2" >"$SESSION/before"
  result=closed
  close_sockets "$2" "$SESSION/before" || close_sockets "$2" "$SESSION/before" || result=restart
  mkdir -p "${1%/*}"
  printf '%s\n' "$result" >"$1"
}

start_time() { # UNIT: prints when its process started, if any, in seconds since 1970. The kernel follows each step of the clock
  pid=$(systemctl show -p MainPID --value "$1") || return
  awk -v ticks="$(getconf CLK_TCK)" '$1 == "btime" { boot = $2 } FNR < NR { printf "%.0f\n", boot + $22 / ticks }' \
    /proc/stat "/proc/$pid/stat" || [ ! -d "/proc/$pid" ]
}
