# shellcheck shell=sh
# A deleted database exists only while a process has it open. So these functions keep it open, as file descriptor 9.

# Shown as: open the deleted database of $1, and copy it to $2 while etcd is frozen
copy_open_database() { # UNIT DATA: another file in its place gets a numbered name
  pid=$(systemctl show -p MainPID --value "$1")
  open=$(deleted_database "$pid") || die "$1 has no deleted database open"
  exec 9<"$open"
  [ -e "$2" ] || install -d -o etcd -g etcd -m 700 "$2"
  trap 'kill -CONT "$pid"; exit 143' TERM
  kill -STOP "$pid"
  write_open_database "$2" numbered && code=0 || code=$?
  kill -CONT "$pid"
  trap - TERM
  return "$code"
}

# etcd controls its data directory, so root must not write there.
# Shown as: copy the open database to $1
write_open_database() { # DATA [BACKUP_METHOD]: opens the file again, to read from its start
  # shellcheck disable=SC2016 # expands in the inner shell
  setpriv --reuid=etcd --regid=etcd --clear-groups sh -c '
    umask 077 && mkdir -p "$1" && cd "$1" || exit
    cat >db.part && sync db.part && mv -T --backup="$2" db.part db && sync -f db && exit
    rm -f db.part
    exit 1' - "$1/member/snap" "${2:-none}" </dev/fd/9
}
