# shellcheck shell=sh

# etcdutl replaces the database with one rename. So etcd can start after a failure, a timeout or a power cut.
defragment_offline() { # UNIT USER ETCDUTL DATA: always starts the unit again, even if the connection is lost
  trap : TERM
  code=0
  systemctl stop "$1" && setpriv --reuid "$2" --regid "$2" --init-groups "$3" defrag --data-dir "$4" >&2 || code=$?
  start_unit "$1"
  trap - TERM
  return "$code"
}
