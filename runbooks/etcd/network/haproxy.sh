# shellcheck shell=sh
# Queries HAProxy, and verifies its reloads.

# Prints one line for each member: `etcd1 UP`. HAProxy needs two checks to notice that a member has restarted, so this
# waits up to 3 s for a DOWN member that accepts connections.
haproxy_backends() { # STATS_PORT SOCKET CLIENT_PORT NAME/ADDRESS...
  stats_port=$1 socket=$2 client_port=$3 tries=30
  shift 3
  while :; do
    # Column 18 is the status, which is UP before the first check. Column 37 is the last check (management guide, 9.1).
    states=$(haproxy_statistics "$stats_port" "$socket" |
      awk -F, '$1 == "etcd" && $2 != "BACKEND" { print $2, ($18 ~ /^UP/ && $37 ~ /INI$/ ? "INI" : $18) }')
    tries=$((tries - 1))
    if [ "$tries" = 0 ] || ! down_but_listening "$@"; then break; fi
    sleep 0.1
  done
  printf '%s\n' "$states"
}

down_but_listening() { # NAME/ADDRESS...: uses $states and $client_port
  for member; do
    if printf '%s\n' "$states" | grep -q "^${member%%/*} DOWN" &&
      timeout 1 bash -c ": </dev/tcp/${member#*/}/$client_port"; then return 0; fi
  done
  return 1
}

haproxy_statistics() { # STATS_PORT SOCKET: prints CSV; uses the socket if the port is 0, or not applied yet
  { [ "$1" != 0 ] && http_get 5 127.0.0.1 "$1" '/;csv' cat | grep '^etcd,'; } ||
    { has_socket_client >/dev/null && haproxy_command "$2" 'show stat'; }
}

has_socket_client() { # whether haproxy_command can work. RHEL's curl-minimal has no gopher
  command -v socat || { command -v curl && curl --version | grep -ow gopher; } || return 1
}

haproxy_command() { # SOCKET COMMAND
  if command -v socat >/dev/null; then
    printf '%s\n' "$2" | socat -t 5 - UNIX-CONNECT:"$1"
  else
    curl -q --noproxy '*' -s -m 5 --unix-socket "$1" "gopher://localhost/_$(printf %s "$2" | sed 's/ /%20/g')"
  fi
}

# Shown as: note the running workers of $1
save_worker_pids() { # UNIT
  haproxy_workers "$1" >"$SESSION/before"
  reloaded_at=$(date +%s)
}

# A reload is only a signal. After a failed reload the old worker still listens.
# Shown as: wait until a new worker of $1 listens
wait_for_new_worker() { # UNIT CONFIG
  # A rollback may restore the package's configuration, which opens no port.
  grep -qE '^[[:space:]]*bind[[:space:]]' "$2" || return 0
  tries=100
  until haproxy_workers "$1" | grep -qvxFf "$SESSION/before"; do
    tries=$((tries - 1))
    [ "$tries" -gt 0 ] || haproxy_failed "$1"
    pause 0.1
  done
}

haproxy_workers() { # UNIT: the listening children of the master. Any user can give a process this name
  ss -Hltnp | grep -o '"haproxy",pid=[0-9]*' | sort -u | sed 's,.*=,/proc/,; s,$,/status,' |
    xargs -r grep -lsx "PPid:.$(systemctl show -p MainPID --value "$1")" || :
}

worker_ages() { # UNIT: prints the PID and the age in seconds of each worker. The first is the current worker
  master=$(systemctl show -p MainPID --value "$1")
  # Field 22 is the start time, in 1/100 s (proc_pid_stat(5)). A container can have its own /proc/uptime.
  # shellcheck disable=SC2046 # paths without spaces
  cat /proc/self/stat $(grep -lsx "PPid:.$master" /proc/[0-9]*/status | sed 's/status$/stat/') 2>/dev/null |
    awk 'NR == 1 { now = $22 } $2 == "(haproxy)" && $4 > 0 { printf "%s %.2f\n", $1, (now - $22) / 100 }' | sort -nk 2
}

newer_than_worker() { # UNIT PATH...: prints the paths that changed since the current worker started
  age=$(worker_ages "$1" | awk 'NR == 1 { print $2 }')
  [ "$age" ] || return 0
  shift
  # A restored file can have an old mtime. After a correction of the clock, a ctime can be in the future.
  { date +%s.%N && stat -c '%.3Z %n' "$@"; } |
    awk -v age="$age" 'NR == 1 { now = $1 } NR > 1 && $1 > now - age && $1 < now + 1 { print $2 }'
}

# Shown as: kill the old workers of $1
kill_old_workers() { # UNIT
  worker_ages "$1" | awk 'NR > 1 { print $1 }' | while read -r pid; do kill "$pid" || :; done
  retry 20 "an old worker of $1 does not exit" has_one_worker "$1"
}

has_one_worker() { [ "$(worker_ages "$1" | wc -l)" -le 1 ]; }

haproxy_failed() { # UNIT
  journalctl -q "_SYSTEMD_UNIT=$1" --since="@$reloaded_at" -o cat --no-pager 2>/dev/null | grep ALERT | tail -n 2 >&2 || :
  if systemctl -q is-active "$1"; then die "$1 did not load its configuration. The old process still serves"; fi
  die "$1 does not run: it did not load its configuration"
}

read_through() { # URL...: reads a key at all URLs at the same time. Prints each URL that fails, with its error
  for url; do
    { error=$(etcdctl_at "$url" get /etcd-runbooks/proof 2>&1) ||
      printf '%s %s\n' "$url" "$(printf '%s\n' "$error" | sed -n 's/^{.*desc = //; s/\\*"}*//g; 1p')"; } &
  done
  wait
}
