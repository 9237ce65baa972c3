#!/usr/bin/env bats
# A member remembers its users, roles and logins. That must hide no change by hand, and no restore. The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash

RECORD=/run/etcd-runbooks/users

setup_file() {
  lab_up e2e-users-by-hand --members 1 --lbs 0
  alter '/^    members:$/i\    access:\n      billing: /billing/\n      reports: { write: /reports/, httpGateway: true }'
  runbook all --yes
}
teardown_file() { lab_down; }

# A second run leaves the record alone, so it has asked for no user, role or login.
is_remembered() {
  local before
  runbook 13-client-access --dry-run
  before=$(on etcd1 stat -c '%i %y' $RECORD)
  runbook 13-client-access --dry-run
  [ "$(on etcd1 stat -c '%i %y' $RECORD)" = "$before" ]
  [ "$(on etcd1 grep -cE '^(user billing|role billing|login) ' $RECORD)" = 3 ]
}

repair() { runbook 13-client-access --yes --clients-updated --confirm-cluster "$LAB" --allow-downtime; }
password_file() { echo "$ROOT/test/lab/pki/$LAB/access/reports/password"; }
cluster_id() { ctl etcd1 endpoint status -w json | grep -o '"cluster_id":[0-9]*'; }

@test 'the record is in memory, only root reads it, and it has no password' {
  is_remembered
  [ "$(on etcd1 stat -c '%a %U' $RECORD) $(on etcd1 stat -f -c %T $RECORD)" = '600 root tmpfs' ]
  run -1 on etcd1 grep -F -e "$(<"$(password_file)")" $RECORD
}

@test 'status finds a permission and a role that were granted by hand' {
  ctl etcd1 role grant-permission billing read /secret
  run ! runbook status
  [[ $output == *'billing has more rights'*/secret* ]]
  ctl etcd1 user grant-role billing reports
  run ! runbook status
  [[ $output == *'billing has more rights'*'the role reports'* ]]
  repair
  is_remembered
}

@test 'a run finds a password that was changed in etcd, or in the folder' {
  cp "$(password_file)" "$BATS_TEST_TMPDIR/password"
  echo another-password >"$(password_file)"
  run -5 runbook 13-client-access --dry-run
  [[ $output == *'does not have the password in its folder'* ]]
  cp "$BATS_TEST_TMPDIR/password" "$(password_file)"

  is_remembered
  ctl etcd1 user passwd reports --interactive=false <<<by-hand
  run -5 runbook 13-client-access --dry-run
  [[ $output == *'does not have the password in its folder'* ]]
  repair
}

@test 'a copy of the data with the same cluster ID and the same revision hides nothing' {
  local data=/var/lib/etcd/etcd1.etcd id
  id=$(cluster_id)
  on etcd1 sh -ec "systemctl stop etcd; cp -a $data /root/copy; systemctl start etcd"
  ctl etcd1 role add one
  ctl etcd1 role delete one
  is_remembered
  before=$(on etcd1 head -n 1 $RECORD)

  on etcd1 sh -ec "systemctl stop etcd; mv $data /root/replaced; mv /root/copy $data; systemctl start etcd"
  ctl etcd1 role grant-permission billing read /secret
  ctl etcd1 user passwd reports --interactive=false <<<by-hand
  run ! runbook status
  [[ $output == *'billing has more rights'*/secret* ]]
  run -5 runbook 13-client-access --dry-run
  [[ $output == *'does not have the password in its folder'* ]]
  # Only the start of the process differs.
  [ "$(cluster_id)" = "$id" ]
  [ "$(on etcd1 head -n 1 $RECORD | cut -d ' ' -f 1-5,7-)" = "$(cut -d ' ' -f 1-5,7- <<<"$before")" ]
}

@test 'a restore takes away a permission of its snapshot, which the record lacks' {
  ctl etcd1 role grant-permission billing read /secret
  runbook 08-backup --now
  repair
  runbook 09-restore --snapshot latest --confirm-cluster "$LAB" --yes
  run -0 ctl etcd1 role get billing
  [[ $output == */billing/* && $output != */secret* ]]
}
