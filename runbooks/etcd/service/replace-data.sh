# shellcheck shell=sh
# Stops a member and renames its data. Data is never deleted.

pause_backups() { # TIMER SERVICE
  systemctl stop "$1" "$2" 2>/dev/null || :
}

resume_backups() { # TIMER
  if systemctl --quiet is-enabled "$1" 2>/dev/null; then systemctl start "$1"; fi
}

data_in_use() { # DATA: bbolt locks its file while a process has it open
  [ -e "$1/member/snap/db" ] && ! flock -n -s "$1/member/snap/db" true
}

stop_member() { # UNIT DATA SECONDS [PORT...]: also waits until the ports and the database are closed
  unit=$1 data=$2 grace=$3
  shift 3
  awaiting "$unit is stopped"
  # A leader can wait for ever to transfer leadership to a dead machine. A kill loses no acknowledged write.
  timeout "$grace" systemctl stop "$unit" || {
    systemctl kill -s KILL "$unit" || : # etcd may have just exited
    systemctl stop "$unit"
  }
  for port in "$@"; do
    awaiting "port $port is closed"
    while listening "$port"; do pause 0.1; done
  done
  awaiting "no process uses $data"
  while data_in_use "$data"; do pause 0.1; done
  trap - TERM
  echo "$unit is stopped"
}

rename_data() { # PATH NEW_PATH: does nothing if PATH is missing or empty
  if [ ! -e "$1" ] || [ ! "$(ls -A "$1")" ]; then return 0; fi
  [ ! -e "$2" ] || die "$2 already exists. Rename it, then run the same command again"
  mv -T "$1" "$2"
  flush_name "$1"
  printf '%s is kept as %s\n' "$1" "$2"
}
