# One cluster of Debian 13's Patroni and vip-manager on the hosts in NODES, with a client that writes through the virtual IP.
# Load after debian-patroni.bash, and set NODES afterwards. `address` must work for these hosts.

on_nodes() { for node in "${NODES[@]}"; do on "$node" "$@" || return; done; }
primary() { for node in "${NODES[@]}"; do is_primary "$node" && echo "$node" && return; done 2>/dev/null; }
all_stream() { sleep 1 && [ "$(patronictl list | grep -c streaming)" = $((${#NODES[@]} - 1)) ]; }
sql() { on "$(primary)" runuser -u postgres -- psql -qAtc "$1"; }

# start_patroni ETCD3: ETCD3 is the section of its settings, without slashes
start_patroni() {
  local node
  install_packages
  for node in "${NODES[@]}"; do
    on "$node" sh -ec "cat >/etc/patroni/dcs.yml
      pg_createconfig_patroni --force --port=5432 --hostip=$(address "$node") --network=$(address "$node")/24 17 main
      sed -i 's/^\( *\)#* *loop_wait: .*/\1loop_wait: 3/; /^# *- host *all /s/^#//' $SETTINGS.yml" <<<"$1"
  done
  create_vip_settings
  on_nodes sed -i "s,http://127.0.0.1:2379,${VIP_ENDPOINT:-http://$(address etcd1):2379}," "$SETTINGS.vip"
  on "${NODES[0]}" systemctl start patroni@17-main
  eventually 180 primary
  on_nodes systemctl start patroni@17-main vip-manager@17-main
  eventually 180 all_stream
  eventually 30 leader_has_virtual_ip
  start_writer
}

start_writer() {
  sql "create role writer superuser login password 'writer'; create table writes (id uuid default gen_random_uuid())"
  on "${NODES[-1]}" systemd-run --quiet --unit writer -E PGPASSWORD=writer sh -c "while :; do
    printf '%s\n' 'insert into writes default values returning id \watch 0.2' |
      psql -qAt 'host=$(virtual_ip) user=writer dbname=postgres connect_timeout=2 tcp_user_timeout=2000' >>/root/rows
    sleep 0.5
  done"
}

acknowledged_rows() { on "${NODES[-1]}" grep . /root/rows; }
has_more_rows() { [ "$(acknowledged_rows | wc -l)" -gt "$1" ]; }

# The client writes, and the primary has every acknowledged row.
keeps_rows() {
  eventually 120 leader_has_virtual_ip
  eventually 60 has_more_rows "$(acknowledged_rows | wc -l)"
  acknowledged_rows >"$BATS_TEST_TMPDIR/rows"
  sql 'select id from writes' >"$BATS_TEST_TMPDIR/stored"
  run -1 grep -vxFf "$BATS_TEST_TMPDIR/stored" "$BATS_TEST_TMPDIR/rows"
}

is_paused() { patronictl list | grep 'Maintenance mode: on'; }
primary_state() { echo "$(primary) $(sql 'select pg_postmaster_start_time()')"; }

# undisturbed COMMAND…: the command leaves PostgreSQL running as the primary, and leaves no pause
undisturbed() {
  local before
  before=$(primary_state)
  "$@"
  [ "$(primary_state)" = "$before" ]
  run ! is_paused
}

# The next node becomes the primary, and gets the virtual IP.
survives_switchover() {
  local next current
  eventually 180 all_stream
  current=$(primary)
  next=$(printf '%s\n' "${NODES[@]}" "${NODES[0]}" | grep -xm 1 -A 1 "$current" | tail -n 1)
  patronictl switchover --force --candidate "$next" >/dev/null
  eventually 60 is_primary "$next"
  keeps_rows
  eventually 180 all_stream
}
