# shellcheck shell=sh
# Reads whether the client on a node works.

# systemd recreates this link at every start.
is_young() { # UNIT: whether it has started in the last 30 s
  link=/run/systemd/units/invocation:$1
  [ -L "$link" ] && [ "$(find "$link" -newermt '30 seconds ago')" ]
}

# shellcheck disable=SC2154 # read_unit_state sets them
stays_up() { # UNIT RESTARTS: fails if it exits while it is young
  for _ in $(seq 30); do
    young=$(! is_young "$1" || echo yes)
    read_unit_state "$1"
    case $state in *' SubState=failed '* | *' SubState=auto-restart'*) return 1 ;; esac
    [ "$restarts" -le "$2" ] || return 1
    [ "$young" ] || return 0
    sleep 1
  done
}

three_tries() { # COMMAND...: prints the output of the last try
  for _ in 1 2; do
    ! "$@" >/dev/null 2>&1 || return 0
    sleep 1
  done
  "$@"
}

run_probes() { # COMMAND_LINE...: prints `NUMBER exit CODE` for each, and `NUMBER line TEXT` for the last lines of a failure
  number=0 pids=''
  for line; do
    eval "$line" >"$SESSION/probe.$number" 2>&1 </dev/null &
    number=$((number + 1)) pids="$pids $!"
  done
  number=0
  for pid in $pids; do
    wait "$pid" && code=0 || code=$?
    printf '%s exit %s\n' "$number" "$code"
    [ "$code" = 0 ] || tail -c 2000 "$SESSION/probe.$number" | last_lines 5 | awk -v number="$number" '{ print number, "line", $0 }'
    number=$((number + 1))
  done
}
