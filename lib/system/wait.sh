# shellcheck shell=sh
# Waits for units and commands. The timeout of the script ends each wait.

pause() { # SECONDS: the echo fails once the connection is gone, which ends the script and frees the lock
  echo
  # Without the trap, a timeout would print only "Terminated".
  (trap '' TERM && exec sleep "$1")
}

awaiting() { # CONDITION: names it in the error if the script times out
  awaited=$1
  : >"$SESSION/last"
  trap 'tail -n 5 "$SESSION/last" >&2; die "timed out waiting until $awaited"' TERM
}

until_ok() { # CONDITION COMMAND...: repeats the command until it succeeds
  what=$1
  shift
  awaiting "$what"
  until "$@" >"$SESSION/out" 2>&1; do
    cp "$SESSION/out" "$SESSION/last"
    pause 0.1
  done
  trap - TERM
  printf '%s\n' "$what"
}

die_with_output() { # MESSAGE: exits with the last lines of $SESSION/out
  tail -n 5 "$SESSION/out" >&2
  die "$1"
}

read_unit_state() { # UNIT: sets $state
  # shellcheck disable=SC2005,SC2046 # all on one line
  state=" $(echo $(systemctl show -p ActiveState,SubState,NRestarts,Job "$1")) "
}

has_failed() { # whether the unit in $state has failed or was restarted; not while a job is pending
  case $state in
    *' Job='[0-9]*) return 1 ;;
    *' SubState=failed '* | *' SubState=auto-restart '*) return 0 ;;
    *' NRestarts=0 '*) return 1 ;;
  esac
}

wait_ready() { # UNIT: until it is active; etcd reports READY=1 once it has joined with quorum
  awaiting "$1 is ready"
  while read_unit_state "$1"; do
    case $state in
      *' Job='[0-9]*) ;;
      *' ActiveState=active '*) break ;;
    esac
    ! has_failed || unit_failed "$1"
    pause 0.2 # faster polling would slow down the start
  done
  trap - TERM
}

until_answering() { # UNIT METRICS_PORT: until etcd answers its peers, or has failed; it opens this port last
  awaiting "$1 answers its peers"
  until listening "$2" || { read_unit_state "$1" && has_failed; }; do pause 0.1; done
  trap - TERM
}

unit_failed() { # UNIT: exits with the last errors of the unit's own processes
  # etcd logs a refused setting only as a warning.
  journalctl -q "_SYSTEMD_UNIT=$1" -n 60 -o cat --no-pager 2>/dev/null |
    sed '/"failed to verify flags"/s/"warn"/"error"/' |
    grep -Ev '^\{"level":"(debug|info|warn)"|^\s*$|^Usage:|^goroutine|^created by|^\s|^[^ ]+\(' |
    sed -E 's/^\{.*"msg":"(([^"\\]|\\.)*)".*"error":"(([^"\\]|\\.)*)".*/\1: \3/; s/\\(.)/\1/g' | uniq | tail -n 3 >&2
  die "$1 does not stay up"
}
