# shellcheck shell=sh
# A staging directory holds only copies, so it may be deleted. A member's own data is only renamed.

# Shown as: check the sha256 of the snapshot in $1, and delete a damaged copy
discard_if_damaged() { # STAGING SHA256: fails if the copy was damaged. The next run then starts without it
  copy=$1/$2.db
  [ "$(trailer_of "$copy") $(head -c -32 "$copy" | sha256sum)" != "$2 $2  -" ] || return 0
  rm -f "$1/chosen" "$copy"
  die 'the checksum of the snapshot does not match on this host. This copy was deleted'
}

# Shown as: keep a link to the backup $1 in $2
pin_backup() { # FILE STAGING SHA256: a hard link keeps the backup when the timer removes FILE
  [ ! -e "$2/$3.db" ] || return 0
  [ -e "$1" ] || die "$1 no longer exists"
  begin_copy "$2" "$3"
  if ! ln "$1" "$2/$3.db" 2>/dev/null; then # on another disk
    dd if="$1" of="$2/$3.part" bs=1M oflag=nocache status=none
    finish_copy "$2" "$3"
  fi
  sync "$2"
}

chosen_backup() { # STAGING: the manifest that an interrupted run has chosen. The choice expires after an idle hour
  [ -z "$(find "$1" -mmin -60)" ] || ignore_missing cat "$1/chosen"
}

# Shown as: remove the remains of an earlier try from $1
clear_staged_data() { # STAGING STAGED_DATA [STAGED_WAL]: etcdutl refuses the remains of an earlier try
  rm -f "$1/prepared"
  rm -rf "$2" "$2.tmp" "$1/wal" "$1/wal.tmp" ${3:+"$3"}
}

# etcd controls the directory of its write-ahead log, so root must not write there.
# Shown as: move the write-ahead log $1 to $2, as the etcd user
move_as_etcd() { # DIRECTORY NEW_DIRECTORY
  tar -C "$1" -c . | setpriv --reuid=etcd --regid=etcd --clear-groups tar -C "${2%/*}" -x --transform="s,^[.],${2##*/},"
  [ "$(wal_hash "$1")" = "$(wal_hash "$2")" ] || die "$2 is not a complete copy"
  rm -r "$1"
}

# Records two facts for --give-up: an inode identifies a directory after a rename, and the hash shows if etcd has written.
# Shown as: record the state of the restored data in $1
seal_staged_data() { # STAGING STAGED_DATA [STAGED_WAL]
  staging=$1
  shift
  find "$1" -type d -exec chmod 700 {} +
  for staged in "$@"; do stat -c %i "$staged" >"$staging/${staged##*/}.inode"; done
  wal_hash "${2:-$1/member/wal}" >"$staging/wal.sha256"
  sync -f "$@"
}

# Shown as: rename $2 to $3, then $1 to $2
exchange_data() { # STAGED PATH OLD_DATA UNIT STAGING: renames PATH to OLD_DATA, then STAGED to PATH. Can be repeated
  case $(systemctl show -p ActiveState --value "$4") in
    inactive | failed) ;;
    *) die "$4 still runs" ;;
  esac
  if [ -e "$1" ]; then
    rename_data "$2" "$3"
    mv -T "$1" "$2"
    flush_name "$1"
    flush_name "$2"
  fi
  [ -e "$2" ] || die "neither $1 nor $2 exists"
  [ -e "$3" ] || is_restored "$5/${1##*/}.inode" "$2" || die "$1 is missing, and $2 still holds the old data. Give up the restore"
}

# Shown as: remove $1, which holds only copies
remove_staging() { # STAGING
  [ -e "$1" ] || return 0
  [ ! -e "$1/data" ] || die "$1/data was not moved into place"
  rm -rf "$1"
  flush_name "$1"
}

# --give-up

wal_hash() { # WAL: a restored write-ahead log holds a few kB followed by zeros, so any new record changes its first MiB
  head -q -c 1048576 "$1"/*.wal 2>/dev/null | sha256sum
}

is_restored() { # INODE_FILE PATH: whether this restore created the directory
  [ -e "$1" ] && [ -e "$2" ] && [ "$(stat -c %i "$2")" = "$(cat "$1")" ]
}

restored_wal() { # STAGING DATA WAL: prints nothing unless the restored data is in place
  is_restored "$1/data.inode" "$2" || return 0
  case $3 in "$2"/*) ;; *) is_restored "$1/${3##*/}.restore.inode" "$3" || return 0 ;; esac
  if [ "$(wal_hash "$3")" = "$(cat "$1/wal.sha256")" ]; then echo untouched; else echo written; fi
}

# Shown as: rename the restored data to $5, and $4 back to $3
undo_exchange() { # STAGING STAGED PATH OLD_DATA GIVEN_UP: works from any point of an exchange, and can be repeated
  if [ -e "$4" ] || is_restored "$1/${2##*/}.inode" "$3"; then
    ! data_in_use "$3" || die "$3 is in use"
    rename_data "$3" "$5"
  fi
  if [ -e "$4" ]; then
    mv -T "$4" "$3"
    flush_name "$3"
  fi
  rename_data "$2" "$5"
}

has_data() { # DATA WAL
  [ -d "$1/member" ] && [ -d "$2" ]
}

# Members that start at the same moment wait for each other's hash check. Broken data may never open the port.
wait_briefly_for_port() { # PORT
  for _ in $(seq 50); do
    if listening "$1"; then break; fi
    pause 0.1
  done
}

# --from-survivor

# After a start without quorum, the metric of the committed entries stays 0. But etcd logs the index in its write-ahead log.
has_replayed() { # UNIT APPLIED COMMITTED: the metrics can have the form 1.2e+06
  committed=$3
  [ "$committed" != 0 ] || committed=$(newest_lines_since_start "$1" | sed -n '/"msg":"restarting local member"/ { s/.*"commit-index":\([0-9]*\).*/\1/p; q; }')
  awk -v applied="$2" -v committed="$committed" 'BEGIN { exit !(committed + 0 > 0 && applied + 0 >= committed + 0) }'
}

# Shown as: wait until $1 has applied its write-ahead log
wait_for_replay() { # UNIT METRICS_PORT: until etcd has applied all committed entries. That needs no quorum
  unit=$1 port=$2 tries=0 applied=''
  watch_startup "$unit" "$port"
  awaiting "$unit has applied its write-ahead log"
  while [ "$tries" -lt 100 ]; do
    # shellcheck disable=SC2046 # two numbers
    set -- $(metrics "$port" 's/^etcd_server_proposals_\(applied\|committed\)_total //p')
    if [ $# != 2 ]; then
      read_unit_state "$unit"
      ! has_failed || break
    elif has_replayed "$unit" "$@"; then
      trap - TERM
      return 0
    fi
    # A copy of a database that is still loading would lack the last writes. So only tries without progress count.
    if [ "${1-}" = "$applied" ] && [ -z "$(startup_task "$unit" "$port")" ]; then tries=$((tries + 1)); fi
    applied=${1-}
    pause 0.2
  done
  trap - TERM
  echo 'etcd did not start with this data, so the database is copied as it is'
}

# Shown as: copy the database of $1 to $2, as a snapshot
save_survivor() { # DATA STAGING ETCDUTL: a snapshot is the database file followed by its SHA-256
  copy=$2/survivor.db
  (umask 077 && mkdir -p "$2")
  rm -f "$2/survivor" "$copy"
  dd if="$1/member/snap/db" iflag=nofollow of="$copy" bs=1M status=none
  checksum=$(sha256_of "$copy" | sed 's/../\\x&/g')
  env printf "$checksum" >>"$copy" # the shell's own printf may not know \x
  content=$("$3" snapshot status "$copy" -w json) || die 'the database cannot be read'
  sync "$copy"
  printf '{"sha256":"%s","size":%s,"status":%s}\n' "$(trailer_of "$copy")" "$(wc -c <"$copy")" "$content" >"$2/survivor.new"
  switch_in "$2/survivor.new" "$2/survivor"
}

saved_survivor() { # DATA STAGING: the record of save_survivor, unless the database is newer
  [ -z "$(find "$2/survivor" -newer "$1/member/snap/db")" ] || cat "$2/survivor"
}
