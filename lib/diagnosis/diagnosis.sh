# shellcheck shell=sh

health_pages() { # ADDRESS CLIENT_PORT METRICS_PORT: prints /health from the ports that need no certificate
  http_get 1 127.0.0.1 "$3" /health cat || :
  http_get 1 "$1" "$2" /health cat || :
}
