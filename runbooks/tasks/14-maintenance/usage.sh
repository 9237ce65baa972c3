# shellcheck shell=sh
# Adds up the sizes of keys and values on a member. Values only pass through a pipe.

# Keys are printed with \xNN escapes, which `etcdctl txn` reads. An argument of get cannot hold a NUL.
# A key is kept in short parts, because awk copies a text to append to it.
page_sizes() { # START LIMIT: prints "BYTES KEY" for each key, then "end KEYS_LEFT BYTES"
  printf '\nget --consistency=s --limit=%s -- "%s" "\\x00"\n\n\n' "$2" "$1" |
    etcdctl txn --command-timeout=2m -w json | tr '"' '\n' | fold -b -w 4096 | awk '
    BEGIN { for (at = 1; at <= 64; at++) digit[substr("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/", at, 1)] = at - 1 }
    function add_to_key(text,   at, bits, pending, byte, is_plain, out) {
      for (at = 1; at <= length(text); at++) {
        pending = pending * 64 + digit[substr(text, at, 1)]
        if ((bits += 6) < 8) continue
        byte = int(pending / 2 ^ (bits -= 8))
        pending %= 2 ^ bits
        is_plain = byte > 32 && byte < 127 && byte != 34 && byte != 92
        out = out sprintf(is_plain ? "%c" : "\\x%02x", byte)
        if (length(out) > 200) { key[++parts] = out; out = "" }
      }
      key[++parts] = out
    }
    function end_key(   at) {
      if (parts) { printf "%d ", size; for (at = 1; at <= parts; at++) printf "%s", key[at]; print ""; total += size; keys++ }
      parts = size = 0
    }
    # Base64 comes in groups of four characters, so it never equals one of these names.
    $0 == "key" { end_key() }
    /^(key|value|count|succeeded)$/ { field = $0; answered = 1; next }
    field == "count" { count = substr($0, 2) + 0 }
    /^[,}]/ || field == "count" || field == "succeeded" { field = "" }
    field && $0 != ":" { sub(/=+$/, ""); size += int(length() * 3 / 4); if (field == "key") add_to_key($0) }
    END { end_key(); if (answered && count >= keys) printf "end %d %d\n", count - keys, total }'
}

# A page aims at 16 MB. etcd and etcdctl each hold several copies of it, and the next values may all have the largest size.
key_sizes() { # LARGEST_VALUE: prints "BYTES KEY" for all keys in their order, then "end"
  most=$(awk -v value="$1" '/^MemAvailable:/ { print int($2 * 1024 / 8 / value) + 1 }' /proc/meminfo)
  most=$((most < 1000 ? most : 1000)) start='\x00' limit=1 left=1
  while [ "$left" -gt 0 ]; do
    page=$(page_sizes "$start" "$limit")
    # shellcheck disable=SC2046 # three words
    set -- $(printf '%s\n' "$page" | tail -n 1 | grep '^end ')
    [ $# = 3 ] || return 1
    printf '%s\n' "$page" | sed '$d'
    start=$(printf '%s\n' "$page" | tail -n 2 | sed -n '1s/^[0-9]* \(.*\)/\1\\x00/p')
    left=$2 limit=$(($3 < 8000000 ? 2 * limit : limit * 16000000 / $3 + 1))
    limit=$((limit < most ? limit : most))
  done
  echo end
}

# A prefix ends with a slash. A key without one counts as its own prefix. Keys arrive sorted, so few prefixes are open.
prefix_sizes() { # LARGEST_VALUE: prints "BYTES KEYS PREFIX" for all keys together, and for the largest prefixes
  key_sizes "$1" | awk '
    function close_from(level) {
      for (; depth >= level; depth--)
        if (++lines < 2000 || bytes[depth] * 1000 >= total) printf "%.0f %d %s\n", bytes[depth], keys[depth], names[depth]
    }
    $0 == "end" { close_from(1); printf "%.0f %d\n", total, count; next }
    {
      name = ""
      rest = substr($2, 1, 400)
      for (level = 1; level <= 8 && (match(rest, /^\/*[^\/]+\//) || level == 1); level++) {
        cut = RSTART ? RLENGTH : length(rest)
        name = name substr(rest, 1, cut)
        rest = substr(rest, cut + 1)
        if (level > depth || names[level] != name) { close_from(level); depth = level; names[level] = name; bytes[level] = keys[level] = 0 }
        bytes[level] += $1
        keys[level]++
      }
      total += $1
      count++
    }' | LC_ALL=C sort -k1,1nr -k3 | head -n 2000
}
