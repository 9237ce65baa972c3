# shellcheck shell=sh
# systemd rolls back new firewall rules, even if the run is killed or locked out.

start_rollback_timer() { # SECONDS PROGRAM UPLOAD: saves the uploaded etcd-firewall.sh as PROGRAM
  systemctl --quiet stop etcd-firewall-rollback.timer 2>/dev/null || :
  systemctl reset-failed etcd-firewall-rollback.service 2>/dev/null || :
  cp "$SESSION/$3" "$2"
  systemd-run --quiet --unit=etcd-firewall-rollback --on-active="$1" --timer-property=AccuracySec=100ms \
    /bin/sh "$2" rollback >&2
}

stop_rollback_timer() { # UNIT SECONDS: fails if the timer has fired
  systemctl --quiet stop etcd-firewall-rollback.timer 2>/dev/null || :
  [ -e "$KEPT/$1" ] || die "the rules were not verified within $2 s, so the host rolled them back"
}
