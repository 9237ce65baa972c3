# shellcheck shell=sh
# Finds in the journal why a unit has failed.

# The unit's InvocationID does not help: after an automatic restart, the cause is in the previous invocation.
failed_invocation() { # UNIT: prints the log of the invocation that has failed, and nothing older
  journalctl -q -u "$1" -n 1000 -o cat --no-pager 2>/dev/null | awk -v unit="$1" '
    /^Starting .*\.\.\.$/ { previous = restarts ? current : ""; current = ""; restarts = 0; next }
    $0 ~ "^" unit ": Scheduled restart job" { restarts = 1 }
    $0 ~ "^" unit ": (Main process exited|Failed with result|Deactivated|Succeeded)" { previous = "" }
    { current = current $0 "\n" }
    END { printf "%s", (previous == "" ? current : previous) }'
}

failure_log() { # UNIT: prints the lines of the service, and the errors of systemd
  failed_invocation "$1" | awk -v unit="$1" '
    /^[ \t]|^$|^(Started|Stopping|Stopped|Reloading|Reloaded|Failed to start) / { next }
    $0 ~ "^" unit ": " && !/ failed: |Failed to (locate|execute|set up) |code=(killed|dumped)|OOM killer/ { next }
    { print }'
}

last_errors() { # UNIT
  failure_log "$1" | uniq | last_lines 3
}
