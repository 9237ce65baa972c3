#!/usr/bin/env bats
# Reboots of members that also run PostgreSQL under Debian 13's Patroni. The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash
load clients/patroni.bash
load clients/debian-patroni.bash

address() { awk -v host="$1:" '$1 == host { print $2; exit }' "$BATS_FILE_TMPDIR/machines"; }

setup_file() {
  lab_up e2e-reboot-patroni --lbs 0 --image trixie
  cp "$INVENTORY" "$BATS_FILE_TMPDIR/machines"
  echo '    access: { pg: { patroni: /postgresql-common/ } }' >>"$INVENTORY"
  runbook all --yes
  install_packages
  give_folder "$ROOT/test/lab/pki/$LAB/access/pg"
  configure_patroni
  on_nodes sed -i 's/^\( *\)#* *loop_wait: .*/\1loop_wait: 5/' "$SETTINGS.yml"
  on etcd1 systemctl enable --now patroni@17-main
  eventually 180 primary
  on etcd2 systemctl enable --now patroni@17-main
  eventually 180 has_replica
  sed -i "s,/postgresql-common/,&\, nodes: [$(address etcd1)\, $(address etcd2)]," "$INVENTORY"
  runbook all --yes
}
teardown_file() { lab_down; }

sql() { on "$1" runuser -u postgres -- psql -Atc "$2"; }
streams() { [ "$(sql "$1" 'select status from pg_stat_wal_receiver')" = streaming ]; }
has_standby() { patronictl list | grep -q 'Sync Standby'; }
boot_of() { on "$1" cat /proc/sys/kernel/random/boot_id; }

@test 'G7: the machine of the primary is refused' {
  run -5 runbook 18-reboot --yes
  [[ $output == *'Not rebooting etcd1: it runs the PostgreSQL primary'*'17-main.yml switchover'* ]]
}

@test 'the question names the gap of a synchronous standby, and the run waits until it streams' {
  patronictl edit-config --force -s synchronous_mode=true
  eventually 60 has_standby
  sql etcd1 'create table rows (at timestamptz default clock_timestamp())'
  on etcd1 systemd-run --unit writer --uid postgres sh -c 'while sleep 0.1; do psql -qc "insert into rows default values"; done'
  run -0 runbook 18-reboot --yes --limit etcd2
  streams etcd2
  [[ $output == *'While the synchronous standby of /postgresql-common/17-main/ reboots (now etcd2), commits wait for about 5 s'* ]]
  [[ $output != *'stays writable'* ]]
  on etcd1 systemctl stop writer
  gap=$(sql etcd1 'select round(1000 * extract(epoch from max(gap))) from (select at - lag(at) over (order by at) as gap from rows) as gaps')
  echo "# the longest gap between two commits: $gap ms" >&3
  # The slack is for a busy machine.
  [ "$gap" -lt 10000 ]
  patronictl edit-config --force -s synchronous_mode=false
}

@test 'a replica that does not start stops the run and fails status, until it is repaired' {
  sql etcd2 "alter system set shared_preload_libraries = 'missing'"
  before=$(boot_of etcd3)
  run -1 runbook 18-reboot --yes --limit etcd2
  [[ $output == *'PostgreSQL (17-main) on etcd2 does not run'* ]]
  on etcd2 sh -c "$(printed patronictl)" | grep 'start failed\|stopped\|starting'
  run -1 runbook status
  [[ $output == *'PostgreSQL (17-main) on etcd2 does not run'* ]]
  [ "$(boot_of etcd3)" = "$before" ]

  on etcd2 sed -i /shared_preload_libraries/d /var/lib/postgresql/17/main/postgresql.auto.conf
  before=$(boot_of etcd2)
  runbook 18-reboot --yes --limit etcd2
  streams etcd2
  [ "$(boot_of etcd2)" = "$before" ]
  runbook status
}

@test "under the operator's pause, the replica stays stopped, and the run does not wait" {
  patronictl pause --wait
  run -0 runbook 18-reboot --yes --limit etcd2
  [[ $output == *'its replicas on etcd2 stay stopped until you resume it'* ]]
  run ! streams etcd2
  patronictl resume --wait
  eventually 60 streams etcd2
}

@test 'a primary that reboots with --allow-downtime comes back in any role' {
  runbook 18-reboot --yes --limit etcd1 --allow-downtime
  is_primary etcd1 || streams etcd1
}
