# shellcheck shell=sh

health_pages() { # ADDRESS CLIENT_PORT METRICS_PORT: prints /health from the ports that need no certificate
  http_get 1 127.0.0.1 "$3" /health cat || :
  http_get 1 "$1" "$2" /health cat || :
}

last_errors() { # UNIT: prints the last two errors of etcd, of the Go runtime or of systemd
  journalctl -u "$1" -n 200 -o cat --no-pager |
    grep -E -e '"level":"(error|panic|fatal)"|"failed to verify flags"' \
      -e '^(panic|fatal error|flag provided but not defined): ' \
      -e "^$1: (.* failed|Failed to (locate|execute) .*): " |
    tail -n 2
}
