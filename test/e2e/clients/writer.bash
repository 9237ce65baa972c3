# Clients that write, read and watch in the background while a test does something to the cluster. Needs lab.bash.
#
#   teardown_file() { stop_writing; lab_down; }
#   @test "…"       { start_writing; runbook 06-tls --yes; nothing_lost; }

# start_writing [--through ADDRESS] [--watch] [--rate N] [--user NAME]: uses all members and load balancers, as the admin, by default.
# With watchers, each member takes seven seconds longer to stop
start_writing() {
  WRITER=$BATS_FILE_TMPDIR/writer
  rm -rf "$WRITER" && mkdir "$WRITER"
  (cd "$ROOT" && exec node test/reliability/load/command.ts write --hosts "$INVENTORY" --to "$WRITER" "$@") \
    3>&- >"$WRITER/said" 2>&1 &
  echo $! >"$WRITER/pid"
  eventually 120 acknowledged_since 0 || { cat "$WRITER/said" && false; }
}

acknowledged() { cat "$BATS_FILE_TMPDIR/writer/acknowledged"; }

# acknowledged_since NUMBER: more than NUMBER writes are acknowledged
acknowledged_since() { [ "$(acknowledged)" -gt "$1" ]; }

# Stops the clients, checks their history for lost writes and anomalies, and prints the longest gap.
nothing_lost() {
  WRITER=$BATS_FILE_TMPDIR/writer
  kill -TERM "$(<"$WRITER/pid")"
  eventually 180 test -s "$WRITER/verdict"
  rm "$WRITER/pid"
  verdict
  [ "$(verdict | wc -l)" = 1 ] || return
  echo "# $BATS_TEST_DESCRIPTION: $(verdict)" >&3
}

# Prints the totals, then any anomalies.
verdict() { cat "$BATS_FILE_TMPDIR/writer/verdict"; }

# gap_within MS: the longest time without an acknowledged write is at most MS
gap_within() { [ "$(verdict | sed -n 's/.*longest gap \([0-9]*\) ms.*/\1/p')" -le "$1" ]; }

# Cleans up after a failed test.
stop_writing() { [ ! -e "$BATS_FILE_TMPDIR/writer/pid" ] || kill -KILL "$(<"$BATS_FILE_TMPDIR/writer/pid")" || :; }
