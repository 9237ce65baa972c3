# shellcheck shell=sh
# Finds in the journal why a unit has failed.

# A service logs text of its clients, and journald splits a line after 48 KiB (LineMax in journald.conf(5)).
# So a client can choose how an entry starts. An entry counts only if the previous entry of its stream ended a line.
# That entry is unknown at the start of the output, and after the rate limit. Messages of systemd have no stream.
journal_lines() { # UNIT ENTRIES: prints the first 4096 bytes of each line. Leaves out lines with control characters
  journalctl -q -u "$1" -n "$2" -o export --output-fields=MESSAGE,_STREAM_ID,_LINE_BREAK | cut -b -4104 | awk '
    function end_entry() {
      if (text != "" && (stream == "" || (stream in ended ? ended[stream] : saw_start))) print text
      if (stream != "") ended[stream] = !is_split
      else if (text ~ /^Starting /) saw_start = 1
      else if (text ~ /^Suppressed /) { saw_start = 0; for (stream in ended) ended[stream] = 0 }
      text = stream = is_split = ""
    }
    /^__CURSOR=/ { end_entry() }
    /^MESSAGE=/ { text = substr($0, 9) }
    /^_STREAM_ID=/ { stream = $0 }
    /^_LINE_BREAK=/ { is_split = 1 }
    END { end_entry() }'
}

# The unit's InvocationID does not help: after an automatic restart, the cause is in the previous invocation.
failed_invocation() { # UNIT: prints the log of the invocation that has failed, and nothing older
  journal_lines "$1" 1000 | awk -v unit="$1" '
    /^Starting .*\.\.\.$/ { previous = restarts && NR > current + 1 ? current + 1 : 0; current = NR; restarts = 0; next }
    $0 ~ "^" unit ": Scheduled restart job" { restarts = 1 }
    $0 ~ "^" unit ": (Main process exited|Failed with result|Deactivated|Succeeded)" { previous = 0 }
    { lines[NR] = $0 }
    END { for (at = previous ? previous : current + 1; at in lines; at++) print lines[at] }'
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
