# shellcheck shell=sh
# Finds deletions and overwrites in the revisions that etcd has not compacted. Keys are Go string literals. No value is stored.

# A watch has no last revision. But each revision has an event for some key, and a progress notice follows the events before it.
# When sed quits, SIGPIPE ends the watch. Otherwise the end of its input does, after 2 minutes.
read_events() { # URL FIRST_REVISION LAST_REVISION: prints "end" after the last event
  {
    printf '%s\n' "watch --prefix --rev=$2 \"\""
    for _ in $(seq 600); do
      sleep 0.2
      echo progress 2>/dev/null || break
    done
  } | etcdctl_at "$1" watch --interactive -w fields 2>&1 | sed -nE "
    /^\"ModRevision\" : $3\$/,\$ { /^progress/ { s/.*/end/p; q } }
    /^(watch was canceled|Error|fatal error)/ { p; q }
    /^\"(Type|Key|ModRevision|Version|Lease)\"/p"
}

# Writes lines of KEYS, FIRST_REVISION and EXAMPLE to deletions and overwrites. A series of similar requests is one line, if the
# revision before the series has every value that was lost. Writes the deleted keys to gone, or to newer if the source is too old.
summarize_events() { # SOURCE_REVISION: reads the beginnings of the keys from the file prefixes
  awk -v saved="$1" '
    function end_series(kind) {
      if (total[kind]) print total[kind], first[kind], example[kind] >kind
      total[kind] = 0
    }
    function end_request(kind) {
      if (!size[kind]) return
      if (size[kind] != last_size[kind] || request - last[kind] > 20 || newest[kind] >= first[kind]) {
        end_series(kind)
        first[kind] = request; example[kind] = first_key[kind]
      }
      total[kind] += size[kind]; last_size[kind] = size[kind]; last[kind] = request
      size[kind] = newest[kind] = 0
    }
    function add(kind,   at) {
      at = key in written ? written[key] : 0
      if (!size[kind]++) first_key[kind] = key
      if (at > newest[kind]) newest[kind] = at
      if (kind == "deletions") print key >(at > saved ? "newer" : "gone")
    }
    function is_wanted(   prefix) {
      if (key == "\"/etcd-runbooks/proof\"") return 0 # the smoke test deletes its key
      for (prefix in prefixes) if (index(key, prefix) == 1) return 1
    }
    BEGIN { while ((getline line <"prefixes") > 0) prefixes[line]; error = "it took more than 2 minutes" }
    /^end/ { error = "" }
    /^(watch|Error|fatal)/ && !/EOF$/ { error = $0 }
    /^"Type"/ { type = $3 }
    /^"Key"/ { key = substr($0, 9) }
    /^"ModRevision"/ && $3 != request { end_request("deletions"); end_request("overwrites"); request = $3 }
    /^"Version"/ { version = $3 }
    !/^"Lease"/ || !is_wanted() { next }
    type == "DELETE" { if (!(key in leased)) add("deletions"); next }
    $3 != 0 { leased[key]; next }
    { if (version > 1 && !(key in leased)) add("overwrites"); delete leased[key]; written[key] = request }
    END {
      if (error) { print "cannot read the history: " error >"/dev/stderr"; exit 1 }
      end_request("deletions"); end_series("deletions")
      end_request("overwrites"); end_series("overwrites")
    }'
}

# Shown as: read revisions $3 to $4 of the cluster, and list the lost keys in $1
read_history() ( # DIRECTORY URL FIRST_REVISION LAST_REVISION PREFIX...
  cd "$1" || exit
  export LC_ALL=C TMPDIR="$1"
  url=$2 first=$3 last=$4
  shift 4
  printf '%s\n' "$@" >prefixes
  touch deletions overwrites gone newer revision deleted changed new leased patroni unchanged
  limit_file_size
  # etcdctl needs up to six times the size of the values of 1,000 revisions. The member on this host must keep its memory.
  # shellcheck disable=SC3045 # dash and bash have it
  ulimit -d $(($(half_of_free_memory | tr -d M) * 1024))
  [ "$first" -gt "$last" ] || read_events "$url" "$first" "$last" | summarize_events "$(cat revision)" || exit
  for kind in deletions overwrites; do sort -k 1,1nr -k 2,2nr -o $kind $kind; done
  sort -u gone | without_keys deleted | sort -u - newer | without_keys changed new leased patroni unchanged >only-in-history
)

without_keys() { # LIST...: filters a list that has each key once
  sort - "$@" "$@" | uniq -u
}
