# shellcheck shell=sh
# Distinguishes an etcd that is slow to start from an etcd that is stuck.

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

read_uptime() { # sets $uptime, in seconds
  IFS=. read -r uptime _ </proc/uptime
}

# With IDLE_SECONDS, a wait exits with code 110 (ETIMEDOUT) after that long without a startup task.
watch_startup() { # UNIT METRICS_PORT [IDLE_SECONDS]: later waits of the script print the startup task
  read_uptime
  startup_unit=$1 startup_port=$2 idle_limit=${3-} shown_task='' busy_at=$uptime checked_at=$uptime
}

check_startup() { # `pause` calls this
  read_uptime
  [ $((uptime - checked_at)) -ge 2 ] || return 0
  task=$(startup_task "$startup_unit" "$startup_port")
  checked_at=$uptime
  [ "$task" = "$shown_task" ] || echo "etcd is ${task:-joining the cluster}"
  shown_task=$task
  [ -z "$task" ] || busy_at=$uptime
  if [ -n "$idle_limit" ] && [ $((uptime - busy_at)) -ge "$idle_limit" ]; then
    tail -n 5 "$SESSION/last" >&2
    echo "timed out waiting until ${awaited-}: no progress for $idle_limit s" >&2
    exit 110
  fi
}
