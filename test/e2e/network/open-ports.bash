# Records listening ports and plain http answers during a bootstrap. Ignores loopback. Load after lab.bash.

start_watch() {
  WATCH=$BATS_TEST_TMPDIR/watch
  mkdir "$WATCH"
  touch "$WATCH/on"
  WATCHERS=()
  for host in etcd1 etcd2 etcd3 lb1; do
    on "$host" touch /tmp/watched
    keep_looking "$host" >"$WATCH/$host.listened" 3>&- &
    WATCHERS+=($!)
    keep_asking "$host" >"$WATCH/$host.answers" 3>&- &
    WATCHERS+=($!)
  done
}

keep_looking() { # HOST
  on "$1" timeout 300 sh -c 'while [ -e /tmp/watched ]; do ss -Hltn; sleep 0.3; done'
}

keep_asking() { # HOST
  local address port end=$((SECONDS + 300))
  address=$(address "$1")
  # A write to a closed connection must not end the watch.
  trap '' PIPE
  while [ -e "$WATCH/on" ] && [ $SECONDS -lt $end ]; do
    for port in 2379 2380; do echo "$port $(ask_in_plain "$address" "$port" 2>/dev/null)"; done
    sleep 0.2
  done
}

# Prints `closed`, or `open` with the first line of the http answer. Uses only builtins, for speed.
ask_in_plain() { # ADDRESS PORT
  local answer=
  exec 9<>"/dev/tcp/$1/$2" || { echo closed && return; }
  printf 'GET /version HTTP/1.0\r\n\r\n' >&9 || :
  read -r -t 0.5 answer <&9 || :
  echo "open ${answer//[^[:print:]]/}"
}

stop_watch() {
  rm "$WATCH/on"
  for host in etcd1 etcd2 etcd3 lb1; do on "$host" rm /tmp/watched; done
  wait "${WATCHERS[@]}"
}

# A TLS server closes the connection, or answers 400.
answered_in_plain() { grep -HE ' open .' "$WATCH"/*.answers | grep -v ' 400 '; }

# was_open HOST PORT: the watch has seen this port open
was_open() { grep -q "^$2 open" "$WATCH/$1.answers"; }

# Every address and port that a host has listened on, except for sshd.
listened() { awk '$4 !~ /^127\.|^\[::1\]|:22$/ { print $4 }' "$WATCH/$1.listened" | sort -u; }
