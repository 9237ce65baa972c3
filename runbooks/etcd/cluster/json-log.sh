# shellcheck shell=sh
# Searches the JSON lines of etcd's log.

# It is faster than journal_lines. The rest of a split line cannot start like JSON. Long lines end the search after 50 MB.
newest_json_lines() { # ENTRIES JOURNALCTL_OPTIONS...: prints the newest line first
  entries=$1
  shift
  journalctl -q -r -o cat "$@" | head -n "$entries" | head -c 50000000 | grep '^{"level":"'
}

newest_lines_since_start() { # UNIT
  newest_json_lines 50000 "_SYSTEMD_INVOCATION_ID=$(systemctl show -p InvocationID --value "$1")"
}

# Since 3.5.5, etcd hashes all keys while it compacts, and logs the result. An earlier process may have had other data.
# `endpoint hashkv` has this hash too, but after a restart it reads the whole database instead.
last_compaction_hash() { # UNIT: prints the log line, if any
  newest_lines_since_start "$1" | sed -n '/"msg":"storing new hash"/ { p; q; }'
}
