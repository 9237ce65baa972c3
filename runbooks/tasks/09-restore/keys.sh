# shellcheck shell=sh
# Copies keys from the scratch etcd, or from an earlier revision, to the cluster. Values never leave the hosts, and are never on a command line.
# Keys and values are Go string literals: `etcdctl -w fields` prints them, and `etcdctl txn` reads them. So all bytes survive.

# The member needs 128 MB of this disk for its write-ahead log. A file may take a quarter of the rest.
limit_file_size() {
  blocks=$((($(stat -f -c '%a * %S' .) - 128000000) / 4 / 512))
  ulimit -f $((blocks > 8 ? blocks : 8))
}

# Sets $next to the start of the next page, or to END. It uses txn, because an argument of get cannot hold a NUL.
read_page() { # FILE OPTIONS START END ETCDCTL...
  page=$1 request="get $2 -- $3 $4" from=$3 next=$4
  shift 4
  printf '\n%s\n\n\n' "$request" | (limit_file_size && "$@" txn --command-timeout=2m -w fields >"$page") ||
    die "cannot read the keys from $(printf %.80s "$from") on"
  case $(tail -n 2 "$page" | grep '^"More"') in
    *true) next=$(grep '^"Key"' "$page" | tail -n 1 | sed 's/^"Key" : //; s/"$/\\x00"/') ;;
    *false) ;;
    *) die "the disk of $PWD is too full to compare the keys" ;;
  esac
}

# Appends each key to the list of its state. Writes one file for each transaction, with lines of KEY, MOD_REVISION and VALUE.
compare_pages() { # PAGE_NUMBER MAX_OPERATIONS MAX_BYTES keep|overwrite ELECTION_PATTERNS
  awk -v page="$1" -v max_operations="$2" -v max_bytes="$3" -v if_changed="$4" -v patterns="$5" '
    BEGIN { for (at = split(patterns, words, " "); at > 0; at -= 2) pattern_of["/" words[at - 1] "\""] = words[at] }
    function is_patroni_state(json,   suffix) {
      for (suffix in pattern_of)
        if (substr(key, length(key) - length(suffix) + 1) == suffix) return json ~ pattern_of[suffix]
      return 0
    }
    function plan(revision,   size) {
      size = 2 * length(key) + length(value) + 64
      if (!batch || operations == max_operations || bytes + size > max_bytes) {
        if (batch) close(batch)
        batch = sprintf("batches/%08d.%04d", page, ++batches)
        operations = bytes = 0
      }
      operations++
      bytes += size
      print key "\t" revision "\t" value >batch
    }
    /^"Key"/ { key = substr($0, 9) }
    /^"ModRevision"/ { revision = $3 }
    /^"Value"/ { value = substr($0, 11) }
    !/^"Lease"/ { next }
    FILENAME == "cluster" { keys[++count] = key; values[key] = value; revisions[key] = revision; leased[key] = $3 != 0; next }
    {
      saved[key]
      if (key in values && values[key] == value) print key >>"unchanged"
      else if ($3 != 0 || leased[key]) print key >>"leased"
      else if (is_patroni_state(value) || (key in values && is_patroni_state(values[key]))) print key >>"patroni"
      else if (key in values) { print key >>"changed"; if (if_changed == "overwrite") plan(revisions[key]) }
      else { print key >>"deleted"; plan(0) }
    }
    END { for (at = 1; at <= count; at++) if (!(keys[at] in saved)) print keys[at] >>"new" }' cluster backup
}

read_saved_page() { # END: reads the variables of compare_keys
  if [ "$source" = backup ]; then
    read_page backup "--limit=$limit --rev=$(cat revision)" "$start" "$1" scratch_etcdctl
  else
    read_page backup "--limit=$limit --rev=$source" "$start" "$1" etcdctl_at "$url"
  fi
}

saved_count() { # the keys in the range of the page, also beyond its limit
  tail -n 1 backup | sed 's/^"Count" : //'
}

saved_key() { # head|tail: the beginning of the first or last key of the page
  grep '^"Key"' backup | cut -b 10-400 | "$1" -n 1 | sed 's/"$//'
}

# The list "empty" gets the index of each range in which the source has no key.
# Shown as: compare the keys of the source ($3) with the cluster, in $1
compare_keys() { # DIRECTORY URL backup|REVISION PAGE_SIZE MAX_OPERATIONS MAX_BYTES keep|overwrite ELECTION_PATTERNS [START END PREFIX]...
  cd "$1" || return
  url=$2 source=$3 limit=$4 max_operations=$5 max_bytes=$6 if_changed=$7 patterns=$8 pages=0
  shift 8
  mkdir batches
  touch deleted changed new leased patroni unchanged conflicts oversized empty
  [ "$source" = backup ] || printf '%s\n' "$source" >revision
  ranges=0
  while [ $# -gt 0 ]; do
    start=$1 within=$3 seen=0 total=''
    start_clock
    while [ "$start" != "$2" ]; do
      if [ "$within" = "$3" ]; then read_saved_page "$2"; else read_saved_page "\"$within\\xff\""; fi
      [ "$start" != "$1" ] || grep -q '^"Key"' backup || printf '%s\n' "$ranges" >>empty
      end=$next in_range=$(saved_count)
      read_page cluster "--limit=$limit" "$start" "$end" etcdctl_at "$url"
      # Both pages must cover the same range.
      [ "$next" = "$end" ] || read_saved_page "$next"
      start=$next pages=$((pages + 1))
      compare_pages "$pages" "$max_operations" "$max_bytes" "$if_changed" "$patterns"
      keys=$(grep -c '^"Key"' backup) || :
      report_keys $((seen += keys)) "${total:=$in_range}"
      # If the page of the cluster was shorter, the range has not ended.
      [ "$next" != "$end" ] ||
        adapt_range $((in_range ? (in_range - 1) / limit : 0)) "$3" "$(saved_key head)" "$(saved_key tail)"
    done
    ranges=$((ranges + 1))
    shift 3
  done
  find batches -type f -exec sed 's/\\x../x/g' {} + | wc -c >bytes
}

list_keys() { # LIST LIMIT: prints the number of keys, then the first keys
  wc -l <"$1" && head -n "$2" "$1" | cut -b -201 | sed -E 's/^(.{200}).+/\1.../'
}

# Writes the keys only if no client has changed them since the comparison. Sets $result to written, conflicts or oversized.
commit_batch() { # FILE TXN_COMMAND...
  awk -F '\t' '{ print "mod(" $1 ") = \"" $2 "\"" } END { print "" }' "$1" >transaction
  awk -F '\t' '{ print "put -- " $1 " " $3 } END { print "\n" }' "$1" >>transaction
  shift
  case $("$@" <transaction 2>errors) in
    SUCCESS*) result=written ;;
    FAILURE*) result=conflicts ;;
    *)
      # etcdctl repeats a line that it cannot parse.
      sed -i 's/put -- .*//' errors
      grep -qE 'request is too large|larger than max' errors || die "$(last_lines 1 <errors)"
      result=oversized
      ;;
  esac
}

for_each_batch() { # DIRECTORY TXN_COMMAND...: passes each transaction of the comparison to the command
  cd "$1" || return
  shift
  # Without this flag, etcdctl sends at most 2 MiB. It exists since 3.6.
  if "$@" --help | grep -q -e --max-request-bytes; then set -- "$@" --max-request-bytes=1000000000; fi
  batches=0 total=$(find batches -type f | wc -l)
  for batch in batches/*; do
    printf '%s\n' "transaction $((batches += 1)) of $total"
    commit_batch "$batch" "$@"
    [ "$result" != written ] || continue
    # One busy key must not block the other keys of its batch.
    for line in $(seq "$(wc -l <"$batch")"); do
      sed -n "${line}p" "$batch" >single
      commit_batch single "$@"
      [ "$result" = written ] || cut -f 1 single >>"$result"
      [ "$result" != oversized ] || sed 's/\\\\/x/g; s/\\x../x/g' transaction | wc -c >>request-bytes
    done
  done
}
