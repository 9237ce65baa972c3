# shellcheck shell=sh

health_pages() { # ADDRESS CLIENT_PORT METRICS_PORT: prints /health from the ports that need no certificate
  ! etcd_listens "$3" || http_get "$PROBE_TIMEOUT" 127.0.0.1 "$3" /health cat || :
  ! etcd_listens "$2" || http_get "$PROBE_TIMEOUT" "$1" "$2" /health cat || :
}

# The metrics have both numbers, but an etcd at its limit may not answer.
open_files() { # UNIT: prints the number of open files of its main process, and their limit
  proc=/proc/$(systemctl show -p MainPID --value "$1")
  find "$proc/fd" -mindepth 1 | wc -l
  awk '/^Max open files/ { print $4 }' "$proc/limits" || [ ! -d "$proc" ]
}

busiest_client() { # PORT: prints the address with the most connections to this port
  ss -Htn "sport = :$1" | tr -d '[]' | awk '
    { gsub(/^::ffff:|:[0-9]+$/, "", $5) }
    ++connections[$5] > most { most = connections[$5]; client = $5 }
    END { print client }'
}
