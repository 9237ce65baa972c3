# shellcheck shell=sh
# Reads the counters of etcd, of its threads and of its TCP connections. It prints no key and no value.

# A sed script that turns metrics into lines of NAME VALUE. Lines with the same name add up.
COUNTERS='
  s/^etcd_server_has_leader /hasLeader /p
  s/^etcd_server_is_leader /isLeader /p
  s/^etcd_disk_wal_fsync_duration_seconds_sum /fsyncSeconds /p
  s/^etcd_disk_wal_fsync_duration_seconds_count /fsyncs /p
  s/^etcd_disk_backend_commit_duration_seconds_sum /commitSeconds /p
  s/^etcd_disk_backend_commit_duration_seconds_count /commits /p
  s/^etcd_server_proposals_committed_total /proposals /p
  s/^etcd_debugging_mvcc_current_revision /revision /p
  s/^etcd_debugging_mvcc_total_put_size_in_bytes /putBytes /p
  s/^etcd_mvcc_\(put\|delete\)_total /changedKeys /p
  s/^etcd_debugging_mvcc_watcher_total /watchers /p
  s/^etcd_debugging_mvcc_events_total /events /p
  s/^etcd_network_client_grpc_sent_bytes_total /sent /p
  s/^etcd_network_client_grpc_received_bytes_total /received /p
  s/^grpc_server_msg_sent_total{grpc_method="Snapshot".*} /snapshotChunks /p
  /^grpc_server_started_total{grpc_method="Range"/ { h; s/.*} /reads /p; g; }
  /^grpc_server_started_total{grpc_method="Authenticate"/ { h; s/.*} /logins /p; g; }
  s/^grpc_server_started_total{.*"unary"} /requests /p
  s/^grpc_server_msg_received_total{.*"bidi_stream"} /requests /p'

etcd_counters() { # METRICS_PORT: leaves out the metrics if they do not answer
  pid=$(systemctl show -p MainPID --value etcd.service)
  printf 'pid %s\n' "$pid"
  [ "$pid" != 0 ] || return 0
  page=$(own_metrics "$1" "$COUNTERS") || page=''
  read -r uptime _ </proc/uptime
  printf '%s\nuptime %s\n' "$page" "$uptime"
  # The nanoseconds that a thread has waited for a CPU, and how often it has got one (sched-stats in the kernel's docs).
  ignore_missing cat "/proc/$pid"/task/*/schedstat | awk '{ print "cpuWait", $2; print "cpuTurns", $3 }'
}

socket_counters() { # NAME: turns the output of `ss -i` into NAME LOCAL PEER SENT RECEIVED SEGMENTS_OUT SEGMENTS_IN RTT
  awk -v name="$1" '
    function field(key) { return match($0, " " key ":[0-9.]+") ? substr($0, RSTART + length(key) + 2, RLENGTH - length(key) - 2) : 0 }
    $0 == "incomplete" { print; next }
    /^[^ \t]/ { ends = $(NF - 1) " " $NF; next }
    ++sockets == 50000 { print "incomplete" }
    sockets < 50000 { print name, ends, field("bytes_acked"), field("bytes_received"), field("data_segs_out"), field("data_segs_in"), field("rtt") }'
}

sample() { # NAME FILTER [METRICS_PORT]
  [ -z "${3-}" ] || etcd_counters "$3" | sed "s/^/$1 /"
  sockets=$(ss -Htin state connected exclude time-wait "$2")
  printf '%s\n' "$sockets" | sed '/^$/d' | socket_counters "$1-socket"
}

# A connection of etcdctl or curl lasts only milliseconds. `ss -E` prints each connection when it closes.
watch_load() { # SECONDS FILTER [METRICS_PORT]: FILTER selects the connections, as in ss(8)
  ip -o addr show | awk '{ sub(/\/.*/, "", $4); print "address", $4 }'
  sample first "$2" "${3-}"
  sleep "$1" &
  { timeout "$1" ss -HEtin "$2" || [ $? = 124 ] || echo incomplete; } | socket_counters closed-socket
  wait
  sample last "$2" "${3-}"
}

# A machine with one of the addresses makes short connections, so it looks again and again for 3 s.
socket_owners() { # FILTER ADDRESS...: prints LOCAL UNIT PROGRAM for the connections of this machine. A login has no unit
  filter=$1 seconds=0
  shift
  for address; do
    case $(ip -o addr show) in *" $address/"*) seconds=3 ;; esac
  done
  read -r began _ </proc/uptime
  while :; do
    sockets=$(ss -Htnp state established "$filter") || return
    printf '%s\n' "$sockets" | awk '
      match($0, /",pid=[0-9]+/) {
        file = "/proc/" substr($0, RSTART + 6, RLENGTH - 6) "/cgroup"
        if (!(file in unit)) {
          while ((getline line <file) > 0)
            if (line ~ /^(0:|[0-9]+:name=systemd):/) unit[file] = line !~ /\/user\.slice\// && match(line, /[^\/]+\.service/) ? substr(line, RSTART, RLENGTH) : "-"
          close(file)
        }
        split($0, quoted, "\"")
        if (unit[file] != "") print $3, unit[file], quoted[2]
      }'
    read -r now _ </proc/uptime
    [ $((${now%.*} - ${began%.*})) -lt $seconds ] || break
    sleep 0.02
  done
}

# Interactive etcdctl ends with its input.
request_watch() { # REVISION: ends when the answer has arrived, or after 5 s
  printf 'watch --prefix --rev=%s ""\n' "$1"
  tries=0
  while [ ! -s "$SESSION/answered" ] && [ $((tries += 1)) -le 50 ]; do sleep 0.1; done
}

# The first answer has up to 1000 revisions. Its values only pass through a pipe.
written_keys() { # REVISION: prints the size and the start of each key, in base64, that was written since then
  : >"$SESSION/answered"
  request_watch "$1" | etcdctl watch --interactive -w json 2>/dev/null | { head -n 1; echo >"$SESSION/answered"; } |
    head -c 16000000 | tr '{' '\n' | awk '
      /^"key":"/ && ++keys <= 5000 { split(substr($0, 1, 208), parts, "\""); print int(length($0) * 3 / 4), parts[4] }'
}
