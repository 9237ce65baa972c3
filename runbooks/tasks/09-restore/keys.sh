# shellcheck shell=sh
# Copies keys from the scratch etcd to the cluster. Values never leave the hosts, and are never on a command line.
# Keys and values are Go string literals: `etcdctl -w fields` prints them, and `etcdctl txn` reads them. So all bytes survive.

# Sets $next to the start of the next page, or to END. It uses txn, because an argument of get cannot hold a NUL.
read_page() { # FILE OPTIONS START END ETCDCTL...
  page=$1 request="get $2 -- $3 $4" next=$4
  shift 4
  # The member needs 128 MB of this disk for its write-ahead log. A page may take a quarter of the rest.
  blocks=$((($(stat -f -c '%a * %S' .) - 128000000) / 4 / 512))
  printf '\n%s\n\n\n' "$request" | (ulimit -f $((blocks > 8 ? blocks : 8)) && "$@" txn --command-timeout=2m -w fields >"$page")
  case $(tail -n 2 "$page" | grep '^"More"') in
    *true) next=$(sed -n 's/^"Key" : \(.*\)"$/\1\\x00"/p' "$page" | tail -n 1) ;;
    *false) ;;
    *) die "the disk of $PWD is too full to compare the keys" ;;
  esac
}

# Appends each key to the list of its state. Writes one file for each transaction, with lines of KEY, MOD_REVISION and VALUE.
compare_pages() { # PAGE_NUMBER MAX_OPERATIONS MAX_BYTES
  awk -v page="$1" -v max_operations="$2" -v max_bytes="$3" '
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
      else if (key in values) { print key >>"changed"; plan(revisions[key]) }
      else { print key >>"deleted"; plan(0) }
    }
    END { for (at = 1; at <= count; at++) if (!(keys[at] in saved)) print keys[at] >>"new" }' cluster backup
}

# Shown as: compare the keys of the scratch etcd in $1 with the cluster
compare_keys() { # DIRECTORY URL START END PAGE_SIZE MAX_OPERATIONS MAX_BYTES
  cd "$1" || return
  mkdir batches
  touch deleted changed new leased unchanged conflicts oversized
  start=$3 pages=0 saved="--limit=$5 --rev=$(cat revision)"
  while [ "$start" != "$4" ]; do
    read_page backup "$saved" "$start" "$4" scratch_etcdctl
    end=$next
    read_page cluster "--limit=$5" "$start" "$end" etcdctl_at "$2"
    # Both pages must cover the same range.
    [ "$next" = "$end" ] || read_page backup "$saved" "$start" "$next" scratch_etcdctl
    start=$next pages=$((pages + 1))
    compare_pages "$pages" "$6" "$7"
    echo "compared page $pages"
  done
  find batches -type f -exec sed 's/\\x../x/g' {} + | wc -c >bytes
}

list_keys() { # LIST LIMIT: prints the number of keys, then the first keys
  wc -l <"$1" && head -n "$2" "$1" | sed -E 's/^(.{200}).+/\1.../'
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
      grep -qE 'request is too large|larger than max' errors || die "$(tail -n 1 errors)"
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
    echo "transaction $((batches += 1)) of $total"
    commit_batch "$batch" "$@"
    [ "$result" != written ] || continue
    # One busy key must not block the other keys of its batch.
    for line in $(seq "$(wc -l <"$batch")"); do
      sed -n "${line}p" "$batch" >single
      commit_batch single "$@"
      [ "$result" = written ] || cut -f 1 single >>"$result"
    done
  done
}
