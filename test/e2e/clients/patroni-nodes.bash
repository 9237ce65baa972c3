# One cluster of Debian 13's Patroni and vip-manager on the hosts in NODES, with a client that writes through the virtual IP.
# Load after debian-patroni.bash, and set NODES afterwards. `address` must work for these hosts.

on_nodes() { for node in "${NODES[@]}"; do on "$node" "$@" || return; done; }
primary() { for node in "${NODES[@]}"; do is_primary "$node" && echo "$node" && return; done 2>/dev/null; }
all_stream() { sleep 1 && [ "$(patronictl list | grep -c streaming)" = $((${#NODES[@]} - 1)) ]; }
sql() { on "$(primary)" runuser -u postgres -- psql -qAtc "$1"; }

# A faster loop, and logins from the lab's network.
tune_patroni() { on_nodes sed -i 's/^\( *\)#* *loop_wait: .*/\1loop_wait: 3/; /^# *- host *all /s/^#//' "$SETTINGS.yml"; }

# start_patroni ETCD3: ETCD3 is the section of its settings, without slashes
start_patroni() {
  install_packages
  create_vip_settings "$1"
  tune_patroni
  on "${NODES[0]}" systemctl start patroni@17-main
  eventually 180 primary
  on_nodes systemctl start patroni@17-main vip-manager@17-main
  eventually 180 all_stream
  eventually 30 leader_has_virtual_ip
  start_writer
}

start_writer() {
  sql "create role writer superuser login password 'writer';
    create table writes (id uuid default gen_random_uuid(), at timestamptz default clock_timestamp())"
  on "${NODES[-1]}" systemd-run --quiet --unit writer -E PGPASSWORD=writer sh -c "while :; do
    printf '%s\n' 'insert into writes default values returning id \watch 0.2' |
      psql -qAt 'host=$(virtual_ip) user=writer dbname=postgres connect_timeout=2 tcp_user_timeout=2000' >>/root/rows
    sleep 0.2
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

# longest_gap SINCE: prints the longest time without a write, in milliseconds. All hosts of a lab share one clock
longest_gap() {
  sql "with times as (select extract(epoch from at) as at from writes union select $1 union select $EPOCHREALTIME)
    select round(max(gap) * 1000) from (select at - lag(at) over (order by at) as gap from times where at >= $1) gaps"
}

# undisturbed COMMAND…: PostgreSQL keeps running as the primary, no write waits for more than 3 s, and no pause is left
undisturbed() {
  local before since gap
  before=$(primary_state)
  eventually 60 has_more_rows "$(acknowledged_rows | wc -l)"
  since=$EPOCHREALTIME
  "$@"
  gap=$(longest_gap "$since")
  echo "# $BATS_TEST_DESCRIPTION: longest gap $gap ms, load $(cut -d ' ' -f 1 /proc/loadavg)" >&3
  [ "$gap" -le 3000 ]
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
