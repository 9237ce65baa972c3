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

# as_load_balancer WORDS…: runs etcdctl with the certificate of lb1's health checks
as_load_balancer() {
  # shellcheck disable=SC2016 # expands over there
  on lb1 sudo cat /etc/haproxy/etcd/check/tls.pem | on etcd1 sudo sh -c 'pem=$(mktemp) && trap "rm $pem" EXIT && cat >"$pem" &&
    /opt/etcd/bin/etcdctls --cert="$pem" --key="$pem" "$@"' - "$@"
}

# Root on the load balancer can neither read nor delete a key.
load_balancer_has_no_access() {
  local admin=(on etcd1 sudo /opt/etcd/bin/etcdctls) request
  "${admin[@]}" put /private precious
  for request in get del; do
    run ! as_load_balancer $request /private
    # shellcheck disable=SC2154 # set by run
    [[ $output == *'permission denied'* && $output != *precious* ]]
  done
  [ "$("${admin[@]}" get /private --print-value-only)" = precious ]
}

# For a cluster without authentication and without `access`.
status_leads_to_authentication() {
  etcdctls etcd1 put /private precious
  [ "$(as_load_balancer get /private --print-value-only)" = precious ]
  run -1 runbook status
  [[ $output == *'✗ Authentication is off'* && $output != *Healthy* ]]
  bash -ec "$(printed '.*zx .*13-client-access') --yes" </dev/null
  load_balancer_has_no_access
  run -0 runbook status
  [[ $output != *'Authentication is off'* ]]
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
