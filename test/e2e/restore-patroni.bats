#!/usr/bin/env bats
# Restores under a real Patroni, after a switchover that the backup does not know. A writer records each acknowledged row.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash
load clients/patroni.bash

setup_file() { called e2e-restore-patroni; }
teardown_file() { lab_down; }
teardown() {
  [ -z "${BATS_TEST_COMPLETED-}" ] || return 0
  rm -f "$BATS_FILE_TMPDIR/version"
  for host in pg1 pg2; do on $host journalctl -u patroni -n 15; done
}

# with_patroni 3|4 MODE…: keeps the lab of the previous test if that test has passed with the same version.
# Only Patroni 4 has authentication on. Its requests hang after a restore, while Patroni 3 reads the old keys.
with_patroni() {
  local suites=([3]=bookworm [4]=sid) authentication=([3]=false [4]=true) modes=("${@:2}")
  if ! grep -qsx "$1" "$BATS_FILE_TMPDIR/version"; then
    [ "$1" = 3 ] || needs_current_patroni
    lab_up "$LAB" --members 1 --lbs 0
    sed -i "/^    members:\$/i\\    authentication: ${authentication[$1]}\n    access: { pg: { patroni: /service/ } }" "$INVENTORY"
    runbook all --yes
    runbook 13-client-access --yes --allow-downtime
    patroni_up "$ROOT/test/lab/pki/$LAB/access/pg" "${suites[$1]}"
    [[ $(on pg1 patroni --version) == "patroni $1."* ]]
    echo "$1" >"$BATS_FILE_TMPDIR/version"
  fi
  modes=("${modes[@]/%/=true}")
  patronictl edit-config --force --quiet --set={synchronous_mode,failsafe_mode}=false "${modes[@]/#/--set=}"
  primary=$(value_of leader)
  replica=$(tr 12 21 <<<"$primary")
}

value_of() { etcdctls etcd1 get --print-value-only "/service/pg/$1"; }
names_only_primary() { [[ $(value_of "$1") == *"$primary"* && $(value_of "$1") != *"$replica"* ]]; }
names_replica() { [[ $(value_of "$1") == *"$replica"* ]]; }
has_more_rows() { [ "$(on pg1 patroni-node acknowledged_rows)" -gt "$1" ]; }
accepts_writes() { eventually 60 has_more_rows $(($(on pg1 patroni-node acknowledged_rows) + 20)); }

back_up_without_replica() { # KEY: in the backup, this key excludes the replica from elections
  eventually 60 names_replica "$1"
  on "$replica" systemctl stop patroni
  eventually 60 names_only_primary "$1"
  runbook 08-backup --now --yes
  on "$replica" systemctl start patroni
  eventually 60 names_replica "$1"
}

switched_over() { [ "$(value_of leader)" = "$replica" ] || { patronictl switchover --force --candidate "$replica" && false; }; }
switch_over() {
  eventually 60 on pg1 patroni-node has_replica
  eventually 90 switched_over
  read -r primary replica <<<"$replica $primary"
  eventually 90 on pg1 patroni-node has_replica
}

restore_as_printed() {
  run -5 runbook 09-restore --snapshot latest --yes --confirm-cluster "$LAB"
  on_node "$replica" "$(printed 'systemctl stop')"
  run ! on "$replica" systemctl is-active patroni
  # Only the primary has these rows.
  accepts_writes
  run -0 runbook 09-restore --snapshot latest --yes --confirm-cluster "$LAB"
  echo "$output"
  follow_steps 'Restart Patroni now'
}

last_primary_has_all_rows() {
  eventually 90 on pg1 patroni-node has_replica
  accepts_writes
  [ "$(value_of leader)" = "$primary" ]
  run -0 on pg1 patroni-node lost_rows
  echo "# lost $output of $(on pg1 patroni-node acknowledged_rows) rows" >&3
  [ "$output" = 0 ]
}

survives_restore() { # KEY
  back_up_without_replica "$1"
  switch_over
  # Patroni 3.0.2 waits forever for a synchronous replica that stops before it is in this key.
  eventually 60 names_replica "$1"
  restore_as_printed
  last_primary_has_all_rows
  eventually 60 names_replica "$1"
}

survives_restore_of_keys() {
  eventually 60 names_replica sync
  back_up_without_replica failsafe
  switch_over
  accepts_writes
  date +%s.%3N >"$BATS_FILE_TMPDIR/patroni-since"
  patronictl edit-config --force --quiet --set maximum_lag_on_failover=4711
  run -0 runbook 09-restore --keys /service/ --snapshot latest --yes --confirm-cluster "$LAB"
  for key in failsafe status sync; do grep -E "patroni +skip +\"?/service/pg/$key" <<<"$output"; done
  [[ $(value_of config) != *4711* ]]
  not_demoted
  last_primary_has_all_rows
}

@test "after a restore, the last primary leads with all its rows: Patroni 3 in synchronous mode" {
  with_patroni 3 synchronous_mode
  survives_restore sync
}

@test "after a restore, the last primary leads with all its rows: Patroni 3 in failsafe mode" {
  with_patroni 3 failsafe_mode
  survives_restore failsafe
}

@test "--keys restores the settings of Patroni 3, and keeps its primary" {
  with_patroni 3 synchronous_mode failsafe_mode
  survives_restore_of_keys
}

@test "after a restore, the last primary leads with all its rows: Patroni 4 in synchronous mode" {
  with_patroni 4 synchronous_mode
  survives_restore sync
}

@test "after a restore, the last primary leads with all its rows: Patroni 4 in failsafe mode" {
  with_patroni 4 failsafe_mode
  survives_restore failsafe
}

@test "--keys restores the settings of Patroni 4, and keeps its primary" {
  with_patroni 4 synchronous_mode failsafe_mode
  survives_restore_of_keys
}

@test "the last primary also leads after the restore of a backup in which Patroni is paused" {
  with_patroni 4 synchronous_mode failsafe_mode
  patronictl pause --wait
  runbook 08-backup --now --yes
  patronictl resume --wait
  switch_over
  restore_as_printed
  last_primary_has_all_rows
}
