# shellcheck shell=sh
# Reads etcd's journal for people.

journal_since() { # TIME MOST_LINES all|notable: prints the time of this host, and then the newest line first
  date +%s
  journalctl -q -r -a -o short-unix --no-hostname -u etcd.service --since "$1" | cut -b -8000 | awk -v which="$3" -v most="$2" '
    which != "all" && /^[0-9.]+ [^ ]+ [{]"level":"(debug|info)"/ &&
      !/"msg":"(raft\.node: [0-9a-f]+ (elected|lost|changed) leader|[0-9a-f]+ (is starting a new election|became leader|.term [0-9]+. starts to transfer))/ { next }
    { print }
    ++lines == most { exit }'
}
