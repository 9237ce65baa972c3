# shellcheck shell=sh
# Reads what the running etcd was started with, and how its ports answer.

# Prints nothing if etcd does not run, or exits meanwhile.
running_etcd() { # COPY: the copy of etcd.yaml that the unit makes at each start
  pid=$(systemctl show -p MainPID --value etcd.service) || return
  [ "$pid" != 0 ] || return 0
  if start=$(start_of "/proc/$pid" "$1"); then
    printf '%s\n' "$start"
  else
    ! grep -qsa . "/proc/$pid/cmdline"
  fi
}

start_of() { # /proc/PID COPY
  arguments=$(tr '\n\0' ' \n' <"$1/cmdline") && variables=$(tr '\n\0' ' \n' <"$1/environ") || return
  running=$(stat -Lc %d:%i "$1/exe") || return
  printf '%s\n' "$arguments" | sed 's/^/argument /'
  printf '%s\n' "$variables" | sed -n 's/^ETCD_/variable &/p'
  program=$(printf '%s\n' "$arguments" | head -n 1)
  [ ! -f "$program" ] || [ "$(stat -Lc %d:%i "$program")" = "$running" ] ||
    [ "$(sha256_of "$program")" = "$(sha256_of "$1/exe")" ] || echo replaced
  # A copy from an earlier start is older than the link of this start.
  [ ! -f "$2" ] || [ "$(find /run/systemd/units/invocation:etcd.service -newer "$2")" ] || sed 's/^/loaded /' "$2"
}

answer_to() { # ADDRESS PORT BYTES: sends these bytes, with the escapes of printf, and prints the answer in hex
  # shellcheck disable=SC2016 # expands in bash
  timeout 5 bash -c 'exec 3<>"/dev/tcp/$1/$2" && printf "$3" >&3 && exec cat <&3' - "$@" 2>/dev/null |
    head -c 65536 | od -An -v -tx1 | tr -d ' \n'
}

# For each TCP port of etcd, prints `port ADDRESS:PORT` and the answers to a TLS handshake and to plain http.
probe_etcd() { # CLIENT_HELLO METRICS_PORT
  pid=$(systemctl show -p MainPID --value etcd.service) || return
  sockets=$(ss -Hltnp) || return
  for socket in $(printf '%s\n' "$sockets" | awk -v own="pid=$pid," 'index($0, own) { sub(/^\*/, "0.0.0.0", $4); print $4 }' | tr -d '[]'); do
    plain=$(answer_to "${socket%:*}" "${socket##*:}" 'GET /version HTTP/1.0\r\n\r\n' | cut -c1-24)
    printf 'port %s %s,%s\n' "$socket" "$plain" "$(answer_to "${socket%:*}" "${socket##*:}" "$1")"
  done
  metrics "$2" 's/^etcd_disk_wal_fsync_duration_seconds_count /fsyncs /p' || :
}
