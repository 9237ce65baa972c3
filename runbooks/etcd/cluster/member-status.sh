# shellcheck shell=sh
# Reads the status of this host's member.

# A sed script that turns metrics into lines of KEY VALUE.
# After a restart etcd can count a peer that joined later twice, so its active_peers gauge can be 2.
STATUS='
  s/^etcd_server_id{server_id="\([^"]*\)"} 1$/id \1/p
  s/^etcd_server_version{server_version="\([^"]*\)"} 1$/version \1/p
  s/^etcd_server_has_leader /hasLeader /p
  s/^etcd_server_is_leader /isLeader /p
  s/^etcd_server_is_learner /isLearner /p
  s/^etcd_server_proposals_applied_total /applied /p
  s/^etcd_debugging_mvcc_current_revision /revision /p
  s/^etcd_debugging_mvcc_compact_revision /compacted /p
  s/^etcd_debugging_mvcc_keys_total /keys /p
  s/^etcd_mvcc_db_total_size_in_bytes /size /p
  s/^etcd_mvcc_db_total_size_in_use_in_bytes /used /p
  s/^etcd_server_quota_backend_bytes /quota /p
  s/^etcd_network_active_peers{.*Remote="\([^"]*\)"} [1-9][0-9]*$/link \1/p'

# While etcd is stopped, any local user can listen on its ports. ss prints no user for a socket of root.
etcd_listens() { # PORT: like listening, for root, the etcd user, and the user of an unmanaged etcd.service. Returns 2 if ss fails
  listeners=$(ss -Hltne "sport = :$1") || return 2
  for listener in $(printf %s "$listeners" | sed 's/.* uid:\([0-9]*\).*/\1/; t; s/.*/0/'); do
    case $listener in 0 | "$(id -u etcd 2>/dev/null)") return 0 ;; esac
    ! grep -qs "^Uid:.$listener\b" "/proc/$(systemctl show -p MainPID --value etcd.service)/status" || return 0
  done
  return 1
}

http_get() { # SECONDS ADDRESS PORT PATH READER...: bash is the only HTTP client on a minimal host
  # shellcheck disable=SC2016 # expands in bash
  timeout "$1" bash -c 'exec 3<>"/dev/tcp/$2/$3" && printf "GET %s HTTP/1.0\r\n\r\n" "$4" >&3 && shift 4 && exec "$@" <&3' - "$@"
}

metrics() { # PORT SED_SCRIPT
  etcd_listens "$1" && http_get 5 127.0.0.1 "$1" /metrics sed -n "$2"
}

# A member that receives a snapshot has its old database and its new database open.
deleted_database() { # PID: prints the path of the open file, if the process has only a deleted database
  find "/proc/$1/fd" -lname '*/snap/db*' -printf '%p %l\n' 2>/dev/null |
    awk '/db$/ { exists = 1 } /db .deleted.$/ { open = $1 } END { if (exists || !open) exit 1; print open }'
}

# If the inventory has a new metrics port, etcd still listens on the port in its settings.
own_metrics() { # METRICS_PORT SED_SCRIPT: returns 2 if ss fails, 124 for slow metrics, and 1 for a closed port
  metrics "$@" || case $? in
    2) return 2 ;;
    124) return 124 ;;
    *)
      port=$(loaded_settings | sed -nE 's/.*listen[-_]metrics[-_]urls[=: "]+[^ ]*:([0-9]+).*/\1/Ip' | tail -n 1)
      [ "$port" ] && metrics "$port" "$2" || return 1
      ;;
  esac
}

member_status() { # METRICS_PORT COMMAND...: also runs COMMAND on the leader. Prints `timeout` for slow metrics, and nothing for a closed port
  page=$(own_metrics "$1" "$STATUS") || case $? in
    2) return 2 ;;
    124) page=timeout ;;
    *) return 0 ;;
  esac
  printf '%s\n' "$page"
  [ "$page" = timeout ] || ! deleted_database "$(systemctl show -p MainPID --value etcd.service)" >/dev/null || echo 'databaseDeleted 1'
  shift
  case $page in *'isLeader 1'*) "$@" || : ;; esac
}

log_header() { # WAL_DIRECTORY: prints the first bytes of the write-ahead log, in hex
  set -- "$1"/*.wal
  [ ! -f "$1" ] || timeout 2 od -An -v -tx1 -w80 -N80 "$1"
}

stored_peer_url() { # DATABASE DECIMAL_ID: etcd stores each entry of the member list as JSON
  timeout 10 grep -D skip -aom 1 "{\"id\":$2,\"peerURLs\":.\"[^\"]*" "$1" | head -n 1 | cut -d '"' -f 6
}

# `alarm list` changes no key, but goes through the raft log like a write. So it finds a hung disk even on an idle cluster.
# Prints the alarms; or `stalled` if the member does not commit; or `unknown` if etcdctl cannot ask the member.
probe_commit() { # CLIENT_PORT METRICS_PORT ETCDCTL...
  client_port=$1 metrics_port=$2 reply=''
  shift 2
  # A leader election drops the request, so a healthy member may need a second try.
  for limit in $((3 * PROBE_TIMEOUT))s $((2 * PROBE_TIMEOUT))s; do
    if { etcd_listens "$client_port" || etcd_listens "$(own_port)"; } &&
      reply=$("$@" --command-timeout=$limit alarm list 2>&1); then
      printf '%s\n' "$reply"
      return
    fi
  done
  verdict=unknown
  case $reply in
    *'deadline exceeded'* | *'timed out'* | *'too many requests'*)
      # A rejected certificate also ends in a timeout. Then `endpoint status` fails too, but /health does not hang.
      if "$@" --command-timeout="${PROBE_TIMEOUT}s" endpoint status >/dev/null 2>&1; then
        verdict=stalled
      else
        http_get 2 127.0.0.1 "$metrics_port" /health cat >/dev/null 2>&1 || [ $? != 124 ] || verdict=stalled
      fi
      ;;
  esac
  printf '%s\n' "$verdict"
}

# etcd opens its metrics port after its database. It reports READY=1 after it has caught up with the leader.
startup_task() { # UNIT METRICS_PORT: prints the work of a starting etcd. Prints nothing if etcd only waits, or is not starting
  read_unit_state "$1"
  case ${state-} in *' SubState=start'*) ;; *) return 0 ;; esac
  page=$(metrics "$2" '/^etcd_/p' 2>/dev/null) || {
    echo 'loading its database'
    return
  }
  printf '%s\n' "$page" | awk '
    /^etcd_(network_snapshot_receive_inflights|server_snapshot_apply_in_progress)_total/ { snapshots += $2 }
    /^etcd_server_proposals_committed_total / { behind += $2 }
    /^etcd_server_proposals_applied_total / { behind -= $2 }
    END {
      if (snapshots > 0) print "receiving a snapshot from the leader"
      else if (behind > 0) print "applying its raft log"
    }'
}
