# shellcheck shell=sh

health_pages() { # ADDRESS CLIENT_PORT METRICS_PORT: prints /health from the ports that need no certificate
  ! etcd_listens "$3" || http_get 1 127.0.0.1 "$3" /health cat || :
  ! etcd_listens "$2" || http_get 1 "$1" "$2" /health cat || :
}

# Since 3.5.5, etcd hashes all keys while it compacts, and logs the result. An earlier process may have had other data.
# `endpoint hashkv` has this hash too, but after a restart it reads the whole database instead.
last_compaction_hash() { # UNIT: prints the log line
  journalctl -q "_SYSTEMD_INVOCATION_ID=$(systemctl show -p InvocationID --value "$1")" -r -n 50000 -o cat |
    grep -m 1 -F '"msg":"storing new hash"'
}
