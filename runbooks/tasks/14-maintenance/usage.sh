# shellcheck shell=sh
# Adds up the sizes of keys and values on a member. Values only pass through a pipe.

# Keys are printed with \xNN escapes, which `etcdctl txn` reads. An argument of get cannot hold a NUL.
# A key is kept in short parts, because awk copies a text to append to it.
page_sizes() { # START END LIMIT ETCDCTL...: prints "BYTES KEY" for each key, then "end KEYS KEYS_LEFT BYTES"
  request="get --consistency=s --limit=$3 -- \"$1\" \"$2\""
  shift 3
  printf '\n%s\n\n\n' "$request" | "$@" txn --command-timeout=2m -w json | tr '"' '\n' | fold -b -w 4096 | awk '
    BEGIN { for (at = 1; at <= 64; at++) digit[substr("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/", at, 1)] = at - 1 }
    function decode(group,   at, bits, pending, byte, is_plain, out) {
      for (at = 1; at <= length(group); at++) {
        pending = pending * 64 + digit[substr(group, at, 1)]
        if ((bits += 6) < 8) continue
        byte = int(pending / 2 ^ (bits -= 8))
        pending %= 2 ^ bits
        is_plain = byte > 32 && byte < 127 && byte != 34 && byte != 92
        out = out sprintf(is_plain ? "%c" : "\\x%02x", byte)
      }
      return out
    }
    function add_to_key(text,   at, group, out) {
      for (at = 1; at <= length(text); at += 4) {
        group = substr(text, at, 4)
        if (!(group in decoded) && ++groups < 100000) decoded[group] = decode(group)
        out = out (group in decoded ? decoded[group] : decode(group))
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
    END { end_key(); if (answered && count >= keys) printf "end %d %d %.0f\n", keys, count - keys, total }'
}

print_page() {
  printf '%s\n' "$page"
}

read_page_end() { # end KEYS KEYS_LEFT BYTES
  [ $# = 4 ] && keys=$2 left=$3 bytes=$4
}

# A page aims at 16 MB.
key_sizes() { # MOST_KEYS_PER_PAGE ETCDCTL...: prints "BYTES KEY" for all keys in their order, then "end". Reports progress to fd 3
  most=$1 start='\x00' within='' limit=1 seen=0 total=''
  shift
  start_clock
  while :; do
    end=${within:+$within\\xff}
    page=$(page_sizes "$start" "${end:-\\x00}" "$limit" "$@")
    # shellcheck disable=SC2046 # four words
    read_page_end $(print_page | tail -n 1 | grep '^end ') || return
    print_page | sed '$d'
    report_keys $((seen += keys)) "${total:=$((keys + left))}" >&3
    [ "$left" -gt 0 ] || [ -n "$end" ] || break
    last=$(print_page | tail -n 2 | sed -n '1s/^[0-9]* //p')
    if [ "$left" -gt 0 ]; then start=$last\\x00; else start=$end; fi
    adapt_range $(((left + limit - 1) / limit)) '' "$(print_page | sed -n '1s/^[0-9]* //p')" "$last"
    [ "$keys" -lt "$limit" ] || limit=$((bytes < 8000000 ? 2 * limit : limit * 16000000 / bytes + 1))
    limit=$((limit < most ? limit : most))
  done
  echo end
}

# A prefix ends with a slash. A key without one counts as its own prefix. Keys arrive sorted, so few prefixes are open.
prefix_sizes() { # MOST_KEYS_PER_PAGE ETCDCTL...: prints progress, then "BYTES KEYS PREFIX" for all keys and the largest prefixes
  key_sizes "$@" | awk '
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
} 3>&1
