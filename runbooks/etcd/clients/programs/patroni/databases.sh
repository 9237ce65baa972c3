# shellcheck shell=sh
# PostgreSQL next to Patroni, by the titles of its processes. Patroni puts its scope into each title, as cluster_name.

# A WAL receiver also runs while it tries to connect, and for a moment when the primary lacks its WAL.
receives_wal() { # PID
  sockets=$(ss -Htnp state established) || exit
  case $sockets in *"pid=$1,"*) has_stayed_up "$1" ;; *) return 1 ;; esac
}

patroni_databases() { # prints `SCOPE runs` for each PostgreSQL, and also `SCOPE leads` or `SCOPE streams`
  runs_service '/bin/patron[i]$' || return 0
  # shellcheck disable=SC2013 # these paths have no spaces
  for found in $(grep -lszE '^postgres: .+: (checkpointer|walwriter|walreceiver)( |$)' /proc/[0-9]*/cmdline); do
    process=${found%/*}
    ! is_of_login "$process" || continue
    title=$(ignore_missing cat "$found" | tr '\0\n' '  ' | sed -E 's/^postgres: //; s/ +$//')
    # The title of a session also has its database and its client.
    case ${title##*: } in
      checkpointer) state=runs ;;
      walwriter) state=leads ;;
      # update_process_title = off leaves out the activity.
      walreceiver)
        receives_wal "${process##*/}" || continue
        state=streams
        ;;
      # This title appears after the first WAL. ss does not show the sockets of a container.
      'walreceiver streaming '[0-9A-F]*/*)
        has_stayed_up "${process##*/}" || continue
        state=streams
        ;;
      *) continue ;;
    esac
    printf '%s %s\n' "$(printf %s "${title%: *}" | tr ' ' '?')" "$state"
  done
}
