# shellcheck shell=sh
# A scratch etcd runs a snapshot next to a member, in its own network namespace. Its directory holds only copies.

# systemd removes the scratch etcd when this session ends, so also after an error or a kill.
create_scratch() { # DIRECTORY
  tries=0
  until systemd-run --quiet --collect --unit=etcd-scratch-cleanup \
    -p "ExecStopPost=/bin/sh -c 'systemctl stop etcd-scratch; rm -rf $1'" \
    tail -f -s 0.2 --pid="${SESSION##*.}" /dev/null 2>"$SESSION/out"; do
    [ $((tries += 1)) -lt 30 ] || die_with_output 'another run may still use the scratch etcd on this host'
    pause 0.5
  done
  rm -rf "$1" # after a power cut
  install -d -m 710 -g etcd "$1"
}

restore_scratch() { # DIRECTORY ETCDUTL SNAPSHOT
  if ! "$2" snapshot restore "$3" --data-dir="$1/data" >"$SESSION/out" 2>&1; then
    ! grep -q 'expected sha256' "$SESSION/out" || die "$3 is damaged: its checksum does not match"
    die_with_output "cannot restore $3"
  fi
  chown -R etcd:etcd "$1/data"
  rm -f "$1"/*.db
}

start_scratch() { # DIRECTORY ETCD: returns when etcd serves
  data=$1/data scheme=http ssl=/etc/etcd/ssl
  shift
  # If the snapshot has authentication on, the admin certificate logs in.
  if uses_tls; then
    scheme=https
    set -- "$@" --client-cert-auth --trusted-ca-file=$ssl/client-ca.crt --cert-file=$ssl/server/tls.crt --key-file=$ssl/server/tls.key
  fi
  # systemd ignores PrivateNetwork on a host without network namespaces.
  isolated="readlink /proc/self/ns/net | grep -vqF \"$(readlink /proc/self/ns/net)\" || ! echo this host has no network namespaces"
  systemd-run --quiet --collect --unit=etcd-scratch --uid=etcd --nice=10 \
    -p Type=notify -p TimeoutStartSec=infinity -p TimeoutStopSec=10 -p LimitCORE=0 \
    -p PrivateNetwork=yes -p "ExecStartPre=/bin/sh -c '$isolated'" \
    -p ProtectSystem=strict -p "ReadWritePaths=$data" -p NoNewPrivileges=yes \
    -p OOMScoreAdjust=1000 -p "MemoryMax=$(awk '/^MemAvailable:/ { print int($2 / 2048) }' /proc/meminfo)M" \
    "$@" --data-dir="$data" --logger=zap --quota-backend-bytes=-1 \
    --listen-client-urls=$scheme://127.0.0.1:2379 --advertise-client-urls=$scheme://127.0.0.1:2379 2>"$SESSION/out" || {
    last_etcd_errors etcd-scratch.service >>"$SESSION/out"
    die_with_output 'the scratch etcd did not start'
  }
}

scratch_etcdctl() { # WORDS...
  pid=$(systemctl show -p MainPID --value etcd-scratch)
  [ "$pid" != 0 ] || print_errors=last_etcd_errors unit_failed etcd-scratch.service
  # shellcheck disable=SC2016 # for the inner shell
  nsenter --net --target "$pid" sh -c '. "$SESSION/functions" && etcdctl_at http://127.0.0.1:2379 "$@"' sh "$@"
}

# Leases also expire in the scratch etcd. So later reads use the revision of its start.
record_scratch_revision() { # DIRECTORY
  scratch_etcdctl get none -w fields >"$1/header"
  sed -n 's/^"Revision" : //p' "$1/header" >"$1/revision"
}

count_scratch_keys() { # DIRECTORY
  scratch_etcdctl get '' --prefix --keys-only --limit=1 --rev="$(cat "$1/revision")" --command-timeout=50s -w fields |
    sed -n 's/^"Count" : //p' | grep .
}
