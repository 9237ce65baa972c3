# Helpers for a running cluster with a load balancer. Load after checks.bash.

HOSTS="$MEMBERS lb1"

# fresh NAME [LAB FLAG…]: creates a lab, runs all.ts, and checks that a rerun changes nothing
fresh() {
  lab_up "e2e-$1" "${@:2}"
  runbook all --yes
  unchanged all
}

etcdctls() { on "$1" /opt/etcd/bin/etcdctls "${@:2}"; } # HOST WORDS…

certificate() { # HOST FILE WORDS…: what openssl says about a certificate of a host
  on "$1" cat "$2" | openssl x509 -noout "${@:3}"
}

# The state of every host that a rerun must not change.
footprint() {
  for host in $HOSTS; do
    echo "== $host"
    on "$host" sh -c '
      systemctl show etcd haproxy etcd-backup.timer -p Id,MainPID,NRestarts,ActiveEnterTimestampMonotonic
      find /etc /opt /var/backups -printf "%p %y %i %m %u:%g %s %T@ %l\n" | sort
      find /etc/etcd /etc/haproxy /etc/systemd /etc/profile.d /etc/hosts /opt/etcd -type f -exec sha256sum {} + | sort'
  done
}

# exposure HOST UNIT: as `systemd-analyze security` rates it, in tenths
exposure() {
  on "$1" systemd-analyze security --no-pager "$2" |
    sed -n 's/.*Overall exposure level.*: \([0-9]*\)\.\([0-9]\) .*/\1\2/p'
}

# wanted VERSION: the inventory names it, and the mirror has it.
wanted() { lab up --name "$LAB" --etcd "$1"; }

# minor_before VERSION: prints a release that can be upgraded to this version. Fails if the lab has none
minor_before() {
  case $1 in
    3.5.*) echo 3.4.23 ;;
    3.6.*) available etcd 3.5.26 && echo "$FOUND" ;;
    3.7.*) available etcd 3.6.11 && echo "$FOUND" ;;
    *) return 1 ;;
  esac
}

# Prints the distinct versions that the members run.
running() {
  # shellcheck disable=SC2016 # expands over there
  each sh -c '"$(readlink "/proc/$(systemctl show etcd -p MainPID --value)/exe")" --version | head -n 1' | sort -u
}
