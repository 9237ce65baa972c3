# shellcheck shell=sh
# A scratch etcd runs a snapshot next to a member, in its own network namespace. Its directory holds only copies.

# etcdutl checks all other bytes against the trailer.
# Shown as: check that $1 has the checksum $2
require_trailer() { # SNAPSHOT SHA256
  [ -e "$1" ] || die "$1 no longer exists"
  [ "$(trailer_of "$1")" = "$2" ] || die "$1 does not have the checksum in its manifest. It is damaged or forged"
}

restore_failed() { # SNAPSHOT: reads the output of etcdutl in $SESSION/out
  ! grep -q 'expected sha256' "$SESSION/out" || die "$1 is damaged: its checksum does not match"
  die_with_output "cannot restore $1"
}

# If the snapshot has authentication on, the admin certificate logs in.
scratch_listen_flags() {
  scheme=http ssl=/etc/etcd/ssl
  if uses_tls; then
    scheme=https
    printf '%s\n' --client-cert-auth --trusted-ca-file=$ssl/client-ca.crt --cert-file=$ssl/server/tls.crt --key-file=$ssl/server/tls.key
  fi
  printf '%s\n' --listen-client-urls=$scheme://127.0.0.1:2379 --advertise-client-urls=$scheme://127.0.0.1:2379
}

isolation_check() { # prints a command for ExecStartPre. systemd ignores PrivateNetwork on a host without network namespaces
  printf '%s\n' "/bin/sh -c 'readlink /proc/self/ns/net | grep -vqF \"$(readlink /proc/self/ns/net)\" || ! echo this host has no network namespaces'"
}

half_of_free_memory() {
  awk '/^MemAvailable:/ { print int($2 / 2048) "M" }' /proc/meminfo
}

scratch_failed() {
  last_etcd_errors etcd-scratch.service >&2
  die 'the scratch etcd did not start'
}

# The server certificate may not cover 127.0.0.1. No other program can listen in this network namespace.
scratch_etcdctl() { # WORDS...
  pid=$(systemctl show -p MainPID --value etcd-scratch)
  [ "$pid" != 0 ] || print_errors=last_etcd_errors unit_failed etcd-scratch.service
  # shellcheck disable=SC2016 # for the inner shell
  nsenter --net --target "$pid" sh -c '. "$SESSION/functions" && etcdctl_at http://127.0.0.1:2379 --insecure-skip-tls-verify "$@"' sh "$@"
}

# Leases also expire in the scratch etcd. So later reads use the revision of its start.
# Shown as: record the revision of the scratch etcd
record_scratch_revision() { # DIRECTORY
  scratch_etcdctl get none -w fields >"$1/header"
  sed -n 's/^"Revision" : //p' "$1/header" >"$1/revision"
}

count_scratch_keys() { # DIRECTORY
  scratch_etcdctl get '' --prefix --keys-only --limit=1 --rev="$(cat "$1/revision")" --command-timeout=50s -w fields |
    sed -n 's/^"Count" : //p' | grep .
}
