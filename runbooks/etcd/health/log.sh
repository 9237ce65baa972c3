# shellcheck shell=sh
# Finds in etcd's log why it has failed.

etcd_errors() { # prints the errors of etcd and of the Go runtime in the log on stdin
  json_string='"(([^"\\]|\\.)*)"'
  awk '
    # etcd logs a refused setting only as a warning.
    /^[{]"level":"(debug|info|warn)"/ && !/"failed to verify flags"/ { next }
    # From 3.6 on, etcd logs this error whenever it stops. It repeats a real cause as "listener failed".
    /setting up serving from embedded etcd failed/ { next }
    /^Usage:/ { exit }
    { print }
    # Only stack traces and registers follow.
    /^(panic|fatal error|SIG[A-Z]+): |^[{]"level":"panic"/ { exit }' |
    sed -E "/^\\{.*\"msg\":/ {
      s/.*\"msg\":$json_string.*\"(error|panic)\":$json_string.*/\\1: \\4/
      s/^\\{.*\"msg\":$json_string.*/\\1/
      s/\\\\\"/\"/g
    }"
}

last_etcd_errors() { # UNIT
  failure_log "$1" | etcd_errors | uniq | tail -n 3
}
