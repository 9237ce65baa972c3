# shellcheck shell=sh
# Takes a backup now, and puts another database under a member. What lies in a staging directory is a copy of ours and may be
# thrown away; a member's own data is only ever renamed.

run_backup() { # UNIT [MARKER]: takes one backup the way the timer does, confined as then; the program says what has gone wrong
  [ -z "${2-}" ] || : >"$2"
  systemctl reset-failed "$1" 2>/dev/null || :
  systemctl start "$1" 2>"$SESSION/out" || {
    journalctl -q "_SYSTEMD_INVOCATION_ID=$(systemctl show -p InvocationID --value "$1")" -n 5 -o cat --no-pager >&2 ||
      cat "$SESSION/out" >&2
    die "$1 failed; backups from before are untouched"
  }
}

receive_chunk() { # STAGING SHA256 OFFSET PAYLOAD: the bytes of a snapshot from there on
  (umask 077 && mkdir -p "$1")
  [ "$3" != 0 ] || : >"$1/$2.part"
  [ "$(wc -c <"$1/$2.part")" = "$3" ] || die "$1/$2.part is not what this run has written so far"
  cat "$SESSION/$4" >>"$1/$2.part"
}

complete_copy() { # STAGING SHA256: it gets its name only once it is whole
  printf '%s  %s\n' "$2" "$1/$2.part" | sha256sum --check --quiet - >&2 || die "the snapshot did not arrive whole"
  switch_in "$1/$2.part" "$1/$2.db"
}

keep_backup() { # FILE STAGING SHA256: under a second name, so that it stays when the timer removes the first; this member's copy
  [ ! -e "$2/$3.db" ] || return 0
  [ -e "$1" ] || die "$1 is not there any more; newer backups have taken its place"
  (umask 077 && mkdir -p "$2")
  printf '%s  %s\n' "$3" "$1" | sha256sum --check --quiet - >&2 || die "$1 is not what was saved; the disk may be going bad"
  ln "$1" "$2/$3.db" 2>/dev/null || { # on another disk
    cp "$1" "$2/$3.part"
    complete_copy "$2" "$3"
  }
  sync "$2"
}

restore_beside() { # STAGING WAL SHA256 RESTORER COMMAND...: a whole restore, without touching the member's own data
  staging=$1 wal=$2 copy=$1/$3.db restorer=$4
  shift 4
  rm -f "$staging/prepared"
  rm -rf "$staging/data" "$staging/data.tmp" # a try that was killed; etcdutl wants none
  if [ "$wal" ]; then rm -rf "$wal" "$wal.tmp"; fi
  "$restorer" snapshot status "$copy" -w json >"$staging/status" 2>"$SESSION/out" ||
    complain 'the content of the snapshot could not be read'
  must 'the snapshot could not be restored' "$@"
  for made in "$staging/data" ${wal:+"$wal"}; do
    chown -R etcd:etcd "$made"
    chmod 700 "$made"
    find "$made" -type d -exec chmod 700 {} +
  done
  # For --give-up: an inode number identifies a directory after a rename, and the hash shows whether etcd has written.
  stat -c %i "$staging/data" >"$staging/data.inode"
  if [ "$wal" ]; then stat -c %i "$wal" >"$staging/${wal##*/}.inode"; fi
  log_hash "${wal:-$staging/data/member/wal}" >"$staging/log.sha256"
  sync -f "$staging"
  if [ "$wal" ]; then sync -f "$wal"; fi
}

pause_backups() { # TIMER SERVICE
  systemctl stop "$1" "$2" 2>/dev/null || :
}

resume_backups() { # TIMER
  if systemctl --quiet is-enabled "$1" 2>/dev/null; then systemctl start "$1"; fi
}

data_in_use() { # DATA: bbolt holds a lock on its file for as long as a process has it open
  [ -e "$1/member/snap/db" ] && ! flock -n -s "$1/member/snap/db" true
}

end_etcd() { # UNIT: one that leads can wait for ever for a machine that is off to take over; what it has is on its disk
  timeout 15 systemctl stop "$1" || {
    systemctl kill -s KILL "$1"
    systemctl stop "$1"
  }
}

stop_member() { # UNIT DATA PORT...: until nothing of it is left
  unit=$1 data=$2
  shift 2
  end_etcd "$unit"
  for port in "$@"; do
    while ss -Hltn "sport = :$port" | grep -q .; do pause 0.1; done
  done
  while data_in_use "$data"; do pause 0.1; done
  echo "$unit is stopped, its ports are closed, nobody has its data open"
}

keep_aside() { # PATH ASIDE: never deleted; what is empty may be replaced
  if [ ! -e "$1" ] || [ ! "$(ls -A "$1")" ]; then return 0; fi
  [ ! -e "$2" ] || die "$2 is there already; rename it by hand, then run this again"
  mv -T "$1" "$2"
  flush_name "$1"
  printf '%s is kept as %s\n' "$1" "$2"
}

exchange() { # STAGED PATH ASIDE UNIT: the restored data takes the place of the old; again, if this was killed half-way
  case $(systemctl show -p ActiveState --value "$4") in
    inactive | failed) ;;
    *) die "$4 runs" ;;
  esac
  if [ -e "$1" ]; then
    keep_aside "$2" "$3"
    mv -T "$1" "$2"
    flush_name "$1"
    flush_name "$2"
  fi
  [ -e "$2" ] || die "neither $1 nor $2 is there"
}

log_hash() { # LOG: a restored write-ahead log holds a few kB followed by zeros, so any new record changes its first MiB
  head -q -c 1048576 "$1"/*.wal 2>/dev/null | sha256sum
}

is_restored() { # INODE_FILE PATH: whether restore_beside created this directory
  [ -e "$1" ] && [ -e "$2" ] && [ "$(stat -c %i "$2")" = "$(cat "$1")" ]
}

restored_log() { # STAGING DATA LOG: prints nothing unless the restored data is in place
  is_restored "$1/data.inode" "$2" || return 0
  case $3 in "$2"/*) ;; *) is_restored "$1/${3##*/}.restore.inode" "$3" || return 0 ;; esac
  if [ "$(log_hash "$3")" = "$(cat "$1/log.sha256")" ]; then echo untouched; else echo written; fi
}

undo_exchange() { # STAGING STAGED PATH ASIDE GIVEN_UP: works from any point of an exchange, and can be repeated
  if [ -e "$4" ] || is_restored "$1/${2##*/}.inode" "$3"; then
    ! data_in_use "$3" || die "$3 is in use"
    keep_aside "$3" "$5"
  fi
  if [ -e "$4" ]; then
    mv -T "$4" "$3"
    flush_name "$3"
  fi
  keep_aside "$2" "$5"
}

start_previous() { # UNIT DATA LOG PORT: a member without data stays disabled, because it would bootstrap a new cluster
  if [ ! -d "$2/member" ] || [ ! -d "$3" ]; then return 0; fi
  enable_unit "$1"
  reload_units
  start_unit "$1"
  # Members that start at the same moment wait for each other's hash check. Broken data may never open the port.
  for _ in $(seq 50); do
    if listening "$4"; then break; fi
    pause 0.1
  done
}

drop_staging() { # STAGING: the snapshot's copy, once it is restored and proven
  [ ! -e "$1/data" ] || die "$1/data was not put into its place"
  rm -rf "$1"
  flush_name "$1"
}

replayed() { # PORT: until etcd has applied all that its log says is committed; it needs no quorum for that
  port=$1
  for _ in $(seq 100); do
    # shellcheck disable=SC2046 # two numbers
    set -- $(metrics "$port" 's/^etcd_server_proposals_\(applied\|committed\)_total //p')
    if [ "${1:-0}" != 0 ] && [ "$1" = "${2-}" ]; then return 0; fi
    pause 0.2
  done
  echo 'etcd did not come up on this data; its database is taken as it lies'
}

save_survivor() { # UNIT DATA STAGING RESTORER PORT: its database as a snapshot, which is the file and its SHA-256
  unit=$1 data=$2 staging=$3 restorer=$4
  (umask 077 && mkdir -p "$staging")
  rm -f "$staging/survivor" "$staging/survivor.part"
  case $(systemctl show -p ActiveState --value "$unit") in
    active | activating) ;;
    *) start_unit "$unit" ;;
  esac
  replayed "$5"
  end_etcd "$unit"
  while data_in_use "$data"; do pause 0.1; done
  cp "$data/member/snap/db" "$staging/survivor.part"
  sum=$(sha256sum "$staging/survivor.part" | cut -c1-64)
  # Not the shell's own, which may know no \x.
  env printf "$(printf %s "$sum" | sed 's/../\\x&/g')" >>"$staging/survivor.part"
  content=$("$restorer" snapshot status "$staging/survivor.part" -w json 2>"$SESSION/out") ||
    complain 'its database could not be read'
  mv -fT "$staging/survivor.part" "$staging/survivor.db"
  printf '{"sha256":"%s","size":%s,"status":%s}\n' \
    "$(sha256sum "$staging/survivor.db" | cut -c1-64)" "$(wc -c <"$staging/survivor.db")" "$content" >"$staging/survivor.new"
  sync "$staging/survivor.db"
  switch_in "$staging/survivor.new" "$staging/survivor"
}
