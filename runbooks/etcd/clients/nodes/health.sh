# shellcheck shell=sh
# Reads whether the client on a node works.

# systemd recreates this link at every start.
is_young() { # UNIT: whether it has started in the last 30 s
  link=/run/systemd/units/invocation:$1
  [ -L "$link" ] && [ "$(find "$link" -newermt '30 seconds ago')" ]
}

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

start_probe() { # NUMBER COMMAND...
  probe=$SESSION/probe.$1
  shift
  (
    "$@" >"$probe" 2>&1 && code=0 || code=$?
    echo "$code" >"$probe.code"
  ) </dev/null >/dev/null &
}

end_probes() { # COUNT: prints `NUMBER exit CODE` for each probe, and `NUMBER line TEXT` for the last lines of a failed probe
  wait
  for number in $(seq 0 $(($1 - 1))); do
    read -r code <"$SESSION/probe.$number.code"
    printf '%s exit %s\n' "$number" "$code"
    [ "$code" = 0 ] || tail -c 2000 "$SESSION/probe.$number" | last_lines 5 | awk -v number="$number" '{ print number, "line", $0 }'
  done
  rm "$SESSION"/probe.*
}
