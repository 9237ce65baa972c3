# shellcheck shell=sh
# Reads etcd's log. Clients choose keys and server names in it. JSON escapes their quotes, so each pattern needs the name of a field.

last_start() { # UNIT: prints the last two lines that show how a start ended
  journal_lines "$1" 200 |
    grep -E '^panic: |^[{]"level":"(panic"|fatal"|.*"msg":"(request [a-z ]*cluster ID mismatch|ready to serve client requests)")' |
    tail -n 2
}

etcd_errors() { # prints the errors of etcd and of the Go runtime in the log on stdin
  json_string='"(([^"\\]|\\.)*)"'
  awk '
    # etcd logs a refused setting only as a warning.
    /^[{]"level":"(debug|info|warn)"/ && !/"msg":"failed to verify flags"/ { next }
    # From 3.6 on, etcd logs this error whenever it stops. It repeats a real cause as "listener failed".
    /"msg":"setting up serving from embedded etcd failed/ { next }
    /^Usage:/ { exit }
    { print }
    # Only stack traces and registers follow.
    /^(panic|fatal error|SIG[A-Z]+): |^[{]"level":"panic"/ { exit }' |
    tail -n 50 | sed -E "/^\\{.*\"msg\":/ {
      s/.*\"msg\":$json_string.*\"(error|panic)\":$json_string.*/\\1: \\4/
      s/^\\{.*\"msg\":$json_string.*/\\1/
      s/\\\\\"/\"/g
    }"
}

last_etcd_errors() { # UNIT
  failure_log "$1" | etcd_errors | uniq | tail -n 3
}
