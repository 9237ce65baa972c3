# shellcheck shell=sh
# Waits for units and commands. The timeout of the script ends each wait.
# After wait_ready, every later wait of the script also ends when that unit fails.
# Each wait also calls the function that $while_waiting names.

pause() { # SECONDS: the write fails once the connection is gone, which ends the script and frees the lock
  printf '%s\n' "${announcement-}"
  [ ! -e "$SESSION/gone" ] || exit 1 # a script in the background writes to a file
  announcement=''
  [ -z "${ready_unit-}" ] || is_still_up || unit_failed "$ready_unit"
  [ -z "${while_waiting-}" ] || "$while_waiting"
  # Without the trap, a timeout would print only "Terminated".
  (trap '' TERM && exec sleep "$1")
}

awaiting() { # CONDITION: names it in the error if the script times out
  awaited=$1 announcement="waiting until $1"
  : >"$SESSION/last"
  # The trap can run inside a function whose error output is redirected.
  exec 3>&2
  trap 'exec 2>&3; last_lines 5 <"$SESSION/last" >&2; die "timed out waiting until $awaited"' TERM
}

until_ok() { # CONDITION COMMAND...: repeats the command until it succeeds
  awaiting "$1"
  shift
  until "$@" >"$SESSION/out" 2>&1; do
    cp "$SESSION/out" "$SESSION/last"
    pause 0.1
  done
  trap - TERM
}

die_with_output() { # MESSAGE: exits with the last lines of $SESSION/out
  last_lines 5 <"$SESSION/out" >&2
  die "$1"
}

read_unit_state() { # UNIT: sets $state and $restarts
  state=" $(systemctl show -p ActiveState,SubState,NRestarts,Job "$1" | tr '\n' ' ')"
  restarts=${state#* NRestarts=}
  restarts=${restarts%% *}
}

has_failed() { # [EARLIER_RESTARTS]: whether the unit in $state has exited or was restarted; not while a job is pending
  case $state in
    *' Job='[0-9]*) return 1 ;;
    *' SubState=failed '* | *' SubState=auto-restart'* | *' SubState=dead '*) return 0 ;;
  esac
  [ "$restarts" != "${1-0}" ]
}

is_still_up() { # whether the unit of the last wait_ready has run since then
  read_unit_state "$ready_unit"
  ! has_failed "$ready_restarts"
}

# Shown as: wait until $1 is active
wait_ready() { # UNIT: until it is active
  ready_unit=''
  awaiting "$1 is ready"
  while read_unit_state "$1"; do
    case $state in
      *' Job='[0-9]*) ;;
      *' ActiveState=active '*) break ;;
    esac
    ! has_failed || unit_failed "$1"
    pause 0.1 # faster polling would slow down the start
  done
  ready_unit=$1 ready_restarts=$restarts
  trap - TERM
}

unit_failed() { # UNIT: exits with its last errors. $print_errors can name a better function for that
  "${print_errors:-last_errors}" "$1" >&2
  die "$1 does not stay up"
}

retry() { # TRIES MESSAGE COMMAND...: twice a second
  tries=$1 message=$2 announcement=''
  shift 2
  until "$@" >"$SESSION/out" 2>&1; do
    [ $((tries -= 1)) -gt 0 ] || die_with_output "$message"
    pause 0.5
  done
}
