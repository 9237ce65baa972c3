#!/usr/bin/env bats
# Many clusters in one inventory: runs on all of them, and the files of docs/fleet.md by their own commands.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash

# Each host of the lab is a cluster of its own.
setup_file() {
  lab_up e2e-fleet --members 3 --lbs 0
  local cluster host common
  common=$(sed -n "s,keys/$LAB,$LAB_KEYS,; /^    ssh:/,\$p" "$INVENTORY")
  export PLACE=$BATS_FILE_TMPDIR/etcd
  mkdir "$PLACE"
  {
    echo clusters:
    while read -r cluster host; do
      printf '  %s:\n    members:\n      %s: %s\n%s\n' "$cluster" "$host" "$(address "$host")" "$common"
    done <<<$'test etcd1\nsmall etcd2\nshop etcd3'
  } >"$PLACE/hosts.yaml"
  INVENTORY=$PLACE/hosts.yaml
}

teardown_file() {
  lab_down
}

# row CLUSTER: prints its row of the summary table, with single spaces
row() { tr -s ' ' <<<"$output" | grep "^ $1 "; }

# Replaces the paths in an example with this inventory and this checkout.
with_lab_paths() { sed "s,/srv/etcd,$PLACE,g; s,^cd .*,cd $ROOT,"; }

@test "F14: an unreachable cluster does not stop the others, and one table shows all clusters" {
  fault partition etcd3
  run -3 runbook all --yes --cluster all
  fault heal etcd3
  [[ $(row test) == *' healthy 3649 days just now '* && $(row small) == *' healthy '* ]]
  [[ $(row shop) == *" – down – – etcd3 ("*"can't be reached"* ]]
  [[ $output == *'3 clusters in '*': 1 needs you. '*'(exit 3)' ]]
  runbook all --yes --cluster all
  run -0 runbook status --cluster all
  [[ $(row shop) == *' healthy 3649 days '* && $output == *': none needs you. No backup is off the members of '* ]]
}

@test "F14: every example job detects drift, and passes after the repair" {
  sed -n 's,.*\(etcd-runbooks 20-jobs --run drift .*\),bin/\1,p' "$ROOT"/examples/* |
    with_lab_paths >"$PLACE/all"
  [ "$(wc -l <"$PLACE/all")" = 4 ]
  sort -u "$PLACE/all" >"$PLACE/commands"
  cd "$ROOT"
  # Shard 1 of 20.
  export JOB_COMPLETION_INDEX=0 NOMAD_ALLOC_INDEX=0
  on etcd1 sh -c 'echo "# by hand" >>/etc/profile.d/etcd.sh'
  while read -r command; do
    run -10 sh -c "$command" </dev/null
    [[ $output == *'-# by hand'* && $output != *etcd2* ]]
  done <"$PLACE/commands"
  runbook all --yes --cluster test
  while read -r command; do sh -c "$command" </dev/null; done <"$PLACE/commands"
}

@test "F14: one ring changes each night, and an unreachable ring blocks the later rings" {
  sed s/10-upgrade/all/ "$ROOT/examples/upgrade-rings.sh" | with_lab_paths >"$PLACE/rings"
  changed() { for host in etcd1 etcd2 etcd3; do on "$host" grep -l 0/44 /etc/systemd/system/etcd-backup.timer; done | wc -l; }
  # Nothing to upgrade is nothing to do.
  runbook 10-upgrade --dry-run --cluster all
  sed -i 's/^    ssh:$/    backup: { schedule: "*:0\/44" }\n&/' "$INVENTORY"
  sh "$PLACE/rings"
  [ "$(changed)" = 1 ]
  fault partition etcd1
  run -3 sh "$PLACE/rings"
  fault heal etcd1
  [ "$(changed)" = 1 ]
  sh "$PLACE/rings"
  [ "$(changed)" = 2 ]
  sh "$PLACE/rings"
  [ "$(changed)" = 3 ]
  run -0 sh "$PLACE/rings"
  [[ $output == *': none needs you.'* ]]
}
