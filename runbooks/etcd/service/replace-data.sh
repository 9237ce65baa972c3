# shellcheck shell=sh
# Renames the data of a stopped member. Data is never deleted.

data_in_use() { # DATA: bbolt locks its file while a process has it open
  [ -e "$1/member/snap/db" ] && ! flock -n -s "$1/member/snap/db" true
}

# Shown as: wait until the ports and the database in $1 are closed
wait_closed() { # DATA [PORT...]
  data=$1
  shift
  for port in "$@"; do
    awaiting "port $port is closed"
    while etcd_listens "$port"; do pause 0.1; done
  done
  awaiting "no process uses $data"
  while data_in_use "$data"; do pause 0.1; done
  trap - TERM
}

# Shown as: rename $1 to $2, unless it is empty
rename_data() { # PATH NEW_PATH: does nothing if PATH is missing or empty
  if [ ! -e "$1" ] || [ ! "$(ls -A "$1")" ]; then return 0; fi
  [ ! -e "$2" ] || die "$2 already exists. Rename it, then run the same command again"
  mv -T "$1" "$2"
  flush_name "$1"
  printf '%s is kept as %s\n' "$1" "$2"
}
