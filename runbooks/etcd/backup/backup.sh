# shellcheck shell=sh

run_backup() { # UNIT [MARKER]: starts the backup service and waits for it. Prints its log if it fails
  [ -z "${2-}" ] || : >"$2"
  systemctl reset-failed "$1" 2>/dev/null || :
  systemctl start "$1" 2>"$SESSION/out" || {
    journalctl -q "_SYSTEMD_INVOCATION_ID=$(systemctl show -p InvocationID --value "$1")" -n 5 -o cat --no-pager >&2 ||
      cat "$SESSION/out" >&2
    die "$1 failed. The last good backup is unchanged"
  }
}

analyze_calendar() { # SCHEDULE: prints the next two times, or the error. systemd before 242 prints only the first time
  command -v systemd-analyze >/dev/null || return 0
  TZ=UTC systemd-analyze calendar --iterations=2 "$1" 2>/dev/null || TZ=UTC systemd-analyze calendar "$1" 2>&1 || :
}
