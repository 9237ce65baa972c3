# Runs default-client.ts through $ENDPOINT, and reads its log. Needs lab.bash. Times are in ms.
# CLIENT=NAME before a function selects another instance of the client.

client_file() { echo "$BATS_FILE_TMPDIR/${CLIENT:-default-client}.$1"; }
now_ms() { date +%s%3N; }

# start_default_client FOLDER [FLAG…]: replaces the running client and its log
start_default_client() {
  stop_default_client
  rm -f "$(client_file log)"
  # bats does not exit while a process holds fd 3.
  (cd "$ROOT" && exec node test/e2e/clients/default-client.ts "${ENDPOINT#https://}" "$@") \
    >"$(client_file log)" 2>&1 </dev/null 3>&- &
  echo $! >"$(client_file pid)"
  eventually 60 logged_since watching 0 || { cat "$(client_file log)" && false; }
}

stop_default_client() {
  [ ! -e "$(client_file pid)" ] || kill "$(<"$(client_file pid)")" || :
  rm -f "$(client_file pid)"
}

# count_since WORD TIME
count_since() { awk -v word="$1" -v since="$2" '$2 == word && $1 > since { count++ } END { print count + 0 }' "$(client_file log)"; }
logged_since() { [ "$(count_since "$@")" -gt 0 ]; }

# Prints the ID of the member that acknowledged the last write.
client_member_id() { awk '$2 == "wrote" { id = $4 } END { print id }' "$(client_file log)"; }

# longest_pause TIME: the longest time without an acknowledged write, from this time until now
longest_pause() {
  awk -v since="$1" -v now="$(now_ms)" '
    function until(time) { if (time > since && time - last > longest) longest = time - last; last = time }
    NR == 1 { last = $1 }
    $2 == "wrote" { until($1) }
    END { until(now); print longest + 0 }' "$(client_file log)"
}

# watched_until TIME: the watch has an event for each write that was acknowledged before this time
watched_until() {
  awk -v until="$1" '
    $2 == "wrote" && $1 < until { written[$3] }
    $2 == "event" { seen[$3] }
    END { for (revision in written) missing += !(revision in seen); if (missing) { print missing " events are missing"; exit 1 } }' "$(client_file log)"
}

# The client writes, still has its first lease, and has missed no event.
default_client_works() {
  local since
  since=$(now_ms)
  eventually 30 logged_since wrote "$since" && eventually 30 logged_since renewed "$since" &&
    ! logged_since lease-lost 0 && eventually 10 watched_until "$(now_ms)" && return
  client_problems
  return 1
}

client_problems() { grep -v -e ' wrote ' -e ' event ' "$(client_file log)" | tail -n 30; }

# client_cost TIME: prints what the client has noticed since this time
client_cost() {
  echo "longest pause $(longest_pause "$1") ms, reconnects $(count_since connected "$1"), failed writes $(count_since write-failed "$1")"
}
