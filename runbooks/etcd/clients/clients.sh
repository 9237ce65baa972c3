# shellcheck shell=sh
# Users, roles and keys. The last line of a list is `complete` on success.

login_error() { # NAME PASSWORD_UPLOAD: prints etcdctl's error, if any
  { etcdctl --user="$1" get x <"$SESSION/$2" >/dev/null; } 2>&1 || :
}

all_newer_than_3_4() { # fails if a member does not answer
  statuses=$(etcdctl --command-timeout="${PROBE_TIMEOUT}s" endpoint status --cluster -w json 2>/dev/null) || return
  case $statuses in *'"version":"3.4.'*) return 1 ;; esac
}

# `auth status` is a raft entry, and etcd 3.4 crashes on it, also during an upgrade. A read with a certificate that has
# no user shows the state too. An adopted certificate can have a user, so a login that must fail follows.
auth_state() { # CERTIFICATE KEY: prints `on`, `off`, or etcdctl's error
  case $(all_newer_than_3_4 && etcdctl auth status 2>/dev/null) in
    'Authentication Status: true'*) echo on ;;
    'Authentication Status: false'*) echo off ;;
    *)
      # The value of the key is discarded, because a client can choose it.
      error=$({
        etcdctl --cert="$1" --key="$2" get x --consistency=s && etcdctl --user='no such:user' get x --consistency=s
      } 2>&1 >/dev/null) && echo off && return
      case $error in
        *'permission denied'* | *'user name is empty'* | *'authentication failed'*) echo on ;;
        *) printf '%s\n' "$error" | last_lines 1 ;;
      esac
      ;;
  esac
}

# While authentication is off, a client can create any name. So only the JSON has all names, and none can forge a line.
# Each name needs a request, so only the given names are read in detail.
users_and_roles() { # NAME...: prints `users JSON`, `user NAME JSON`, and the same for roles, or etcdctl's error
  for kind in user role; do
    if ! all=$(etcdctl "$kind" list -w json 2>&1) || ! names=$(etcdctl "$kind" list 2>&1); then
      printf '%s\n' "$all" "${names-}"
      return 0
    fi
    printf '%ss %s\n' "$kind" "$(printf '%s\n' "$all" | tail -n 1)"
    printf '%s\n' "$names" | grep -axF -e "$(printf '%s\n' "$@")" | grep -ax '[^{][^{]*' | sort -u | while IFS= read -r name; do
      printf '%s %s %s\n' "$kind" "$name" "$(etcdctl "$kind" get -w json -- "$name" </dev/null)"
    done
  done
  echo complete
}

# A client chooses the number and the length of its keys, and an answer that is too large fails all reads of its batch.
program_keys() { # filters sorted keys and a last line `complete`; prints at most 5000 keys that show a program
  cut -b -300 | awk '
    function show(key) { if (lines < 5000 && !(key in shown)) { shown[key]; lines++; print key } }
    { previous = last; last = $0 }
    match($0, /^\/(apisix|registry)\//) || match($0, /\/plugin_metadata\//) { show(substr($0, 1, RSTART + RLENGTH - 1)) }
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

patroni_keys() { # NAMESPACES ETCDCTL...: takes one namespace per line
  namespaces=$1
  shift
  printf '%s\n' "$namespaces" | {
    while IFS= read -r namespace; do
      "$@" get --keys-only --prefix "$namespace" </dev/null || { echo incomplete && exit; }
    done
    echo complete
  } 2>&1 | program_keys
}

# A client also chooses its values. So this stops after 15 seconds or 8 MB, and cuts each line at 200 kB.
patroni_values() { # PREFIXES ETCDCTL...: prints two lines of JSON for each line of PREFIXES: config and members
  prefixes=$1
  shift
  read -r began _ </proc/uptime
  printf '%s\n' "$prefixes" | while IFS= read -r prefix; do
    read -r now _ </proc/uptime
    [ $((${now%.*} - ${began%.*})) -lt 15 ] || break
    printf '%s\n' "$("$@" get "${prefix}config" -w json </dev/null 2>&1 | head -c 200000 | tail -n 1)" \
      "$("$@" get --prefix "${prefix}members/" --limit=100 -w json </dev/null 2>&1 | head -c 200000 | tail -n 1)"
  done | head -c 8000000
}

# Reads only one key of /registry/: etcd loads the values even for --keys-only, and Kubernetes can have gigabytes of them.
client_keys() { # prints keys that may belong to Patroni, APISIX or Kubernetes
  {
    etcdctl --command-timeout=10s get --keys-only / /registry/ &&
      etcdctl --command-timeout=10s get --keys-only --limit 1 --prefix /registry/namespaces/ &&
      etcdctl --command-timeout=10s get --keys-only --from-key /registry0 &&
      echo complete || echo incomplete
  } 2>&1 | program_keys
}

# Leaves out etcd, whose gateway connects to its own member, and HAProxy, backups and the runbooks.
program_sockets() { # PORT: prints the local address of each connection from this host to this port
  sockets=$(ss -Htnp state established "( dport = :$1 )") || return
  printf '%s\n' "$sockets" | sed -nE '/"(etcd|haproxy)"/d; s/^\S+\s+\S+\s+(\S+) .*pid=([0-9]+).*/\1 \2/p' |
    while read -r socket pid; do
      grep -qsazE '^SESSION=/run/etcd-runbooks/|/etcd-backup\.service' "/proc/$pid/environ" "/proc/$pid/cgroup" ||
        [ ! -d "/proc/$pid" ] || printf '%s\n' "$socket"
    done
}
