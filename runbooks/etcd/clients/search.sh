# shellcheck shell=sh
# Finds the keys that show Patroni, Kubernetes or APISIX, under any prefix.

# etcd cannot search by the end of a key. To list all keys, it loads each value, and delays its writes while it counts.
# So this reads the file, which etcd keeps in the page cache: about a second for 2 GB.
# A key is stored as a protobuf field: a newline, its length, the key, and 0x10 for the next field (mvccpb.KeyValue).
stored_keys() { # prints keys that show a program, including deleted keys; the last line is `complete` on success
  fd=$(find "/proc/$(systemctl show -p MainPID --value etcd.service)/fd" \
    -lname '*/member/snap/db' -o -lname '*/member/snap/db (deleted)' | head -n 1)
  ends=$(printf '/%s\020\n' initialize namespaces/default namespaces/kube-system)
  {
    timeout 20 grep -azF -e "$ends" -e /plugin_metadata/ -- "$fd" || [ $? = 1 ] && printf '\ncomplete\n'
  } | tr '\0' '\n' | sed -nE '
    $ { /^complete$/p; }
    s,^[\x80-\xff]?.((/[^[:cntrl:]]{0\,200})?/(initialize|namespaces/(default|kube-system)))\x10.*,\1,p
    s,^[\x80-\xff]?.((/[^[:cntrl:]]{0\,200})?/plugin_metadata/).*,\1,p' | awk '!seen[$0]++'
}

# A client chooses the number and the length of its keys, and an answer that is too large fails all reads of its batch.
program_keys() { # filters sorted keys and a last line `complete`; prints at most 5000 keys that show a program
  cut -b -300 | awk '
    function show(key) { if (lines < 5000 && !(key in shown)) { shown[key]; lines++; print key } }
    { previous = last; last = $0 }
    match($0, /^\/apisix\//) || match($0, /\/plugin_metadata\//) { show(substr($0, 1, RSTART + RLENGTH - 1)) }
    /\/namespaces\/(default|kube-system)$/ { show($0) }
    !match($0, /\/(config|initialize|leader)$/) { next }
    { prefix = substr($0, 1, RSTART) }
    /config$/ { has_config[prefix] }
    /initialize$/ { show($0); if (prefix in has_config) show(prefix "config") }
    /leader$/ && (prefix "initialize") in shown { show($0) }
    END {
      if (last != "complete" && previous ~ /^Error: /) print previous
      print (last == "complete" && lines < 5000 ? "complete" : "incomplete")
    }'
}

current_keys() { # ETCDCTL...: asks etcd for each key of stored_keys, for at most 15 seconds; fails if a key may be missing
  keys=$(stored_keys | head -n 1000)
  read -r began _ </proc/uptime
  printf '%s\n' "$keys" | {
    while IFS= read -r key; do
      read -r now _ </proc/uptime
      [ $((${now%.*} - ${began%.*})) -lt 15 ] || break
      case $key in
        complete) exit 0 ;;
        /*/initialize) "$@" get --keys-only --limit=20 "${key%/*}/config" "${key%/*}/leader0" ;;
        /*) "$@" get --keys-only --limit=1 --prefix "$key" ;;
      esac </dev/null || break
    done
    exit 1
  }
}

# A Patroni in NAMESPACES is also found if the file cannot be read.
client_keys() { # NAMESPACES ETCDCTL...: takes one namespace per line; the last line is `complete` or `incomplete`
  namespaces=$1
  shift
  printf '%s\n' "$namespaces" | {
    while IFS= read -r namespace; do
      "$@" get --keys-only --prefix "$namespace" </dev/null || { echo incomplete && exit; }
    done
    "$@" get --keys-only --limit=1 --prefix /apisix/ && current_keys "$@" && echo complete || echo incomplete
  } 2>&1 | program_keys
}
