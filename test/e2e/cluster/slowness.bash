# Makes etcd slow, in each way that 21-diagnose knows. Needs lab.bash and checks.bash.
# The clients billing and shop run on lb2, and connect through the load balancer lb1.

address() { awk -v host="$1:" '$1 == host { print $2; exit }' "$LAB_KEYS/machines"; }

start_clients() {
  local name
  cp "$INVENTORY" "$LAB_KEYS/machines"
  sed -i '/^      lb2:/d' "$INVENTORY"
  runbook all --yes
  on etcd1 cat /opt/etcd/bin/etcdctl | on lb2 install /dev/stdin /usr/local/bin/etcdctl
  echo '    access:' >>"$INVENTORY"
  for name in billing shop; do
    on lb2 sh -ec "echo 'exec sleep infinity' >/root/$name; cat >/etc/systemd/system/$name.service; systemctl start $name" <<END
[Service]
ExecStart=/bin/bash -c '. /etc/$name/etcdctl.env; export ETCDCTL_ENDPOINTS=https://$(address lb1):2379; . /root/$name'
END
    echo "      $name: { write: /$name/, nodes: [$(address lb2)], directory: /etc/$name, unit: $name }" >>"$INVENTORY"
  done
  sed -i '/^      shop:/s/write:/httpGateway: true, &/' "$INVENTORY"
  runbook all --yes
}

# client_runs NAME SCRIPT
client_runs() { on lb2 sh -ec "cat >/root/$1; systemctl restart $1" <<<"$2"; }

# in_background NAME COMMAND…: on this machine, until end_slowness
in_background() {
  "${@:2}" >/dev/null 2>&1 </dev/null 3>&- &
  echo $! >>"$BATS_FILE_TMPDIR/$1.pids"
}

# The ID of a member's process on this machine.
outer_pid() {
  local namespace pid
  namespace=$(as_root "$1" readlink /proc/1/ns/pid)
  for pid in $(pgrep -x etcd); do [ "$(readlink "/proc/$pid/ns/pid")" != "$namespace" ] || echo "$pid"; done
}

# slow_disk MEMBER MS
slow_disk() { in_background fault strace -f -e trace=fdatasync -e inject=fdatasync:delay_enter="$2ms" -p "$(outer_pid "$1")"; }

# The member shares one core with a busy program, at the lowest priority.
starve() {
  local pid
  pid=$(outer_pid "$1")
  echo "$pid" >"$BATS_FILE_TMPDIR/starved"
  taskset -a -p 1 "$pid" >/dev/null
  [ ! -e "/proc/$pid/autogroup" ] || echo 19 >"/proc/$pid/autogroup"
  # shellcheck disable=SC2046 # one word for each thread
  renice -n 19 -p $(ls "/proc/$pid/task") >/dev/null
  in_background fault taskset 1 sh -c 'while :; do :; done'
}

# Downloads from the member fill the queue of its interface.
congest() {
  on "$1" tc qdisc add dev eth0 root tbf rate 4mbit burst 3000 limit 1000000
  for _ in 1 2 3 4; do in_background fault ssh -F "$LAB_KEYS/config" -S none "$1" cat /dev/zero; done
}

end_slowness() {
  local member pid
  xargs -r kill <"$BATS_FILE_TMPDIR/fault.pids" || :
  : >"$BATS_FILE_TMPDIR/fault.pids"
  for member in etcd1 etcd2 etcd3; do on $member sh -c 'tc qdisc del dev eth0 root 2>/dev/null; :'; done
  if [ -e "$BATS_FILE_TMPDIR/starved" ]; then
    pid=$(<"$BATS_FILE_TMPDIR/starved")
    rm "$BATS_FILE_TMPDIR/starved"
    taskset -a -p -c "0-$(($(nproc) - 1))" "$pid" >/dev/null
    [ ! -e "/proc/$pid/autogroup" ] || echo 0 >"/proc/$pid/autogroup"
    # shellcheck disable=SC2046
    renice -n 0 -p $(ls "/proc/$pid/task") >/dev/null
  fi
  client_runs billing 'exec sleep infinity'
  client_runs shop 'exec sleep infinity'
}

# metric PATTERN MEMBER…: the sum of the metrics that start with this pattern
metric() {
  local member
  for member in "${@:2}"; do on "$member" curl -s http://127.0.0.1:2381/metrics; done |
    awk -v pattern="^$1" '$0 ~ pattern { sum += $NF } END { printf "%f\n", sum }'
}
