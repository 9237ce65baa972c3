# shellcheck shell=sh
# Waits for a starting etcd. It distinguishes an etcd that is slow from an etcd that is stuck.
# shellcheck disable=SC2034 # wait.sh reads $while_waiting and $print_errors

read_uptime() { # sets $uptime, in seconds
  IFS=. read -r uptime _ </proc/uptime
}

# With IDLE_SECONDS, a wait exits with code 110 (ETIMEDOUT) after that long without a startup task.
watch_startup() { # UNIT METRICS_PORT [IDLE_SECONDS [URL,URL...]]: later waits of the script print the startup task
  read_uptime
  while_waiting=check_startup print_errors=last_etcd_errors
  startup_unit=$1 startup_port=$2 idle_limit=${3-} other_members=${4:+$4,}
  shown_task='' busy_at=$uptime checked_at=$uptime
}

check_startup() {
  read_uptime
  [ $((uptime - checked_at)) -ge 2 ] || return 0
  task=$(startup_task "$startup_unit" "$startup_port")
  checked_at=$uptime
  [ "$task" = "$shown_task" ] || printf '%s\n' "etcd is ${task:-joining the cluster}"
  shown_task=$task
  [ -z "$task" ] || busy_at=$uptime
  if [ -n "$idle_limit" ] && [ $((uptime - busy_at)) -ge "$idle_limit" ]; then
    last_lines 5 <"$SESSION/last" >&2
    printf '%s\n' "timed out waiting until ${awaited-}: no progress for $idle_limit s" >&2
    exit 110
  fi
  [ -n "$task" ] || request_raft_entry
}

# Since 3.6, a starting member must commit a request. After a snapshot from the leader, it refuses that request with
# "too many requests" until it has applied one more raft entry. `alarm list` adds an entry, and changes no key.
request_raft_entry() { # asks the next of the other members, because some may be down
  [ -n "$other_members" ] || return 0
  asked=${other_members%%,*}
  other_members=${other_members#*,}$asked,
  (etcdctl_over "${asked%%:*}" "$asked" --dial-timeout="${PROBE_TIMEOUT}s" --command-timeout="${PROBE_TIMEOUT}s" alarm list) >/dev/null 2>&1 || :
}

# etcd reports READY=1 once it has joined with quorum.
# Shown as: wait until $1 has joined the cluster
wait_joined() { # UNIT [METRICS_PORT [IDLE_SECONDS [URL,URL...]]]: takes the client URLs of the other members
  print_errors=last_etcd_errors
  [ $# = 1 ] || watch_startup "$@"
  wait_ready "$1"
}

# Shown as: wait until $1 answers its peers
until_answering() { # UNIT METRICS_PORT: until etcd answers its peers, or has failed; it opens this port last
  watch_startup "$@"
  awaiting "$1 answers its peers"
  until listening "$2" || { read_unit_state "$1" && has_failed; }; do pause 0.1; done
  trap - TERM
}
