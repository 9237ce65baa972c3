# shellcheck shell=sh
# Runs the operator's etcdctl command.

# A watch writes nothing while no key changes, so it would not notice that the operator has left.
etcdctl_for_operator() { # WORDS...
  # They can have secrets, and an interrupted session leaves its files until the next session starts.
  rm -f "$SESSION/run" "$SESSION"/upload*
  (
    while [ -d "$SESSION" ] && [ ! -e "$SESSION/leaving" ]; do sleep 1; done
    kill 0 # the process group that timeout has created
  ) </dev/null >/dev/null 2>&1 &
  trap 'kill $!' EXIT
  etcdctl "$@"
}
