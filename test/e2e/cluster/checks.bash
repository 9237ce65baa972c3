# Assertions on members and runs, and helpers that interrupt a run. Load after lab.bash.

MEMBERS='etcd1 etcd2 etcd3'

# each COMMAND…: runs on each member in turn, and stops at the first failure.
each() {
  local member
  for member in $MEMBERS; do on "$member" "$@" || return; done
}

# pids: prints etcd's PID on each member, to detect restarts.
# shellcheck disable=SC2016 # expands over there
pids() { each sh -c 'echo "$(cat /etc/hostname) $(systemctl show -p MainPID --value etcd)"'; }

# ctl HOST WORD…: runs etcdctl against this member, with the admin certificate.
ctl() {
  on "$1" sh -c 'cd /etc/etcd/ssl && exec /opt/etcd/bin/etcdctl --endpoints https://127.0.0.1:2379 \
    --cacert client-ca.crt --cert client/tls.crt --key client/tls.key "$@"' etcdctl "${@:2}"
}

# all_serve: every member is active, and answers a linearizable read.
all_serve() {
  each systemctl is-active etcd || return
  local member
  for member in $MEMBERS; do ctl "$member" endpoint health || return; done
}

# settled: no member has a marker file or an unverified change.
settled() {
  each sh -c '! ls -A /run/etcd-runbooks/pending /var/lib/etcd-runbooks/kept /etc/etcd | grep -e "service$" -e previous'
}

# unchanged NAME [FLAG…]: the run succeeds and changes nothing.
unchanged() { runbook "$@" --json | tail -n 1 | tee /dev/stderr | grep -q '"exit":0,"changed":0,'; }

# alter SCRIPT: applies a sed script to the lab's original inventory.
alter() {
  local original=$BATS_FILE_TMPDIR/inventory
  [ -e "$original" ] || cp "$INVENTORY" "$original"
  sed "${1-}" "$original" >"$INVENTORY"
}

# kubernetes_client NAME: adds this client to the current inventory.
kubernetes_client() { sed -i "/^    members:\$/i\\    access: { $1: { kubernetes: true } }" "$INVENTORY"; }

# without_authentication COMMAND…: the inventory has `authentication: false` only during this command.
without_authentication() {
  echo '    authentication: false' >>"$INVENTORY"
  "$@"
  sed -i '/^    authentication: false$/d' "$INVENTORY"
}

# at_gateway PATH [CURL OPTION…]: for requests that etcdctl cannot send. With authentication on, the gateway refuses the admin.
at_gateway() {
  ctl etcd1 auth disable
  on etcd1 sh -c 'cd /etc/etcd/ssl && curl -fsS --cacert client-ca.crt --cert client/tls.crt --key client/tls.key "$@"' - \
    "https://127.0.0.1:2379/v3/$1" "${@:2}" >/dev/null
  ctl etcd1 auth enable
}

# setting LINE: the lab's inventory with one more line under `etcd:`.
setting() { alter "/^    etcd:\$/a\\      $1"; }

# begin NAME [FLAG…]: starts a run in the background. Its PID is $RUN, and its events are in $EVENTS.
begin() {
  EVENTS=$BATS_TEST_TMPDIR/$1.$SRANDOM
  # bats does not exit while a process holds fd 3.
  "$ROOT/bin/zx" "$ROOT/runbooks/$1.ts" --hosts "$INVENTORY" --json "${@:2}" >"$EVENTS" 2>&1 </dev/null 3>&- &
  RUN=$!
}

# happened PATTERN [COUNT]: at least COUNT events match.
happened() { [ "$(grep -c -- "$1" "$EVENTS")" -ge "${2:-1}" ]; }
# shellcheck disable=SC2034 # patterns for happened
CHANGING='"event":"mutation","phase":"begin"' CHANGED='"event":"mutation","phase":"end"'

# ended CODE: the background run exits with this code.
ended() {
  local code=0
  wait "$RUN" || code=$?
  [ "$code" = "$1" ] && return
  cat "$EVENTS"
  echo "exit $code, not $1"
  return 1
}

# kill_run: as if the operator's machine had lost its power.
kill_run() {
  kill -KILL "$RUN" || : # it may have come to its end already
  wait "$RUN" || :
}

# sometime SECONDS: waits for a random part of that time, and prints it so that a failure can be reproduced.
sometime() {
  local ms=$((SRANDOM % ($1 * 1000)))
  echo "after $ms ms"
  sleep "$((ms / 1000)).$(printf %03d $((ms % 1000)))"
}

# kill_at STAGE…: picks a random stage for a kill. KILL_AT='Stop' picks that stage, and KILL_AT=all picks all stages.
kill_at() {
  case ${KILL_AT-} in
    all) printf '%s\n' "$@" ;;
    ?*) echo "$KILL_AT" ;;
    *) printf '%s\n' "${@:SRANDOM % $# + 1:1}" ;;
  esac
}

# page_commands PAGE HEADING [STEP]: prints the code in this section, or in one of its numbered steps. It fails if there is none.
# It leaves out the blocks of output, which are marked as text. With ONLY_YAML=yes, it prints the blocks of YAML instead.
page_commands() {
  awk -v heading="$2" -v step="${3-}" -v wants_yaml="${ONLY_YAML:+1}" '
    /^ *```/ { code = !code; indent = index($0, "`"); is_yaml = /yaml/; is_output = /text/; next }
    !code && /^#+ / { inside = substr($0, length($1) + 2) == heading; at = "" }
    !code && /^[^ ]/ { at = /^[0-9]+\. / ? $1 + 0 : "" }
    inside && code && !is_output && is_yaml == wants_yaml + 0 && (step == "" || at == step) { print substr($0, indent) }' "$ROOT/$1" | grep .
}

# commands_of_step NUMBER: of docs/production.md. It fails if the step has none.
commands_of_step() {
  awk -v step="$1" '/^##+ / { inside = $2 == step "." } /^```$/ { code = 0 } inside && code; /^```sh/ { code = 1 }' \
    "$ROOT/docs/production.md" | grep .
}
