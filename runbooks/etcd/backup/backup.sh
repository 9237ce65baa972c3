# shellcheck shell=sh

analyze_calendar() { # SCHEDULE: prints the next 1000 times, or the error. systemd before 242 prints only the first time
  TZ=UTC systemd-analyze calendar --iterations=1000 "$1" 2>/dev/null || TZ=UTC systemd-analyze calendar "$1" 2>&1 || [ $? = 1 ]
}

backup_failed() { # UNIT: exits with the log of its last run
  journalctl -q "_SYSTEMD_INVOCATION_ID=$(systemctl show -p InvocationID --value "$1")" -n 5 -o cat --no-pager >&2 || :
  die "$1 failed. The last good backup is unchanged"
}
