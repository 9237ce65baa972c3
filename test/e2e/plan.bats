#!/usr/bin/env bats
# status, the dry run, the question and the real run agree about a plain service on three nodes. The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/replay.bash
load cluster/sections.bash
load clients/plain-client.bash
load clients/shop.bash

setup_file() {
  lab_up e2e-plan --members 3 --lbs 2
  start_shop
  with_password
  runbook 13-client-access --yes
}
teardown_file() { lab_down; }

setup() {
  OLD=$BATS_TEST_TMPDIR/old
  cp -rL "$FOLDER" "$OLD"
  watch_gaps
}
teardown() { know_all; }

# As for a colleague whose known_hosts lacks this node. Its client keeps running.
forget_host_key() {
  grep -v "^$(address "$1") " "$LAB_KEYS/known_hosts" >"$LAB_KEYS/known_hosts.few"
  sed -i 's,/known_hosts$,&.few,' "$INVENTORY"
}
know_all() { sed -i 's,known_hosts.few,known_hosts,' "$INVENTORY"; }

# Answers yes on a terminal.
answered() { TRANSCRIPT=/dev/null on_terminal "$ROOT/bin/zx $ROOT/runbooks/13-client-access.ts --hosts $INVENTORY $*"; }

@test 'H15: status, the dry run, the question and the run agree about a node that the run cannot log in to' {
  forget_host_key lb2
  run -1 runbook status
  [[ $output == *"$(address lb2)"* ]]

  for words in --dry-run --yes '--yes --now'; do
    # shellcheck disable=SC2086
    run -5 runbook 13-client-access --new-password shop $words
    [[ $output == *"that would lock out $(address lb2)"* ]]
  done
  diff -r "$OLD" "$FOLDER"
  is_accepted "$OLD"

  run -10 runbook 13-client-access --revoke shop --dry-run
  [[ $output == *"will lock out $(address lb2) (shop)"* && $output != *'would be refused'* ]]
  run -3 answered --revoke shop
  [[ $(xargs -d '\n' <<<"$output" | tr -s ' ') == *"This locks out $(address lb2), "*'Revoke them?'* ]]
  [[ $output == *"$(address lb2) (shop) is locked out"* ]]
  [ "$(grep -c "Deliver the files of shop to $(address lb1)" <<<"$output")" = 2 ]
  kept_writing lb1 etcd1
  run ! is_accepted "$OLD"

  know_all
  run -1 runbook status
  follow '.*13-client-access'
  all_work
  run -0 runbook status
}

@test 'a node stays while no other node can take the new credentials' {
  with_password "s/$(address lb2),//; s/,$(address etcd1)//"
  forget_host_key lb1
  run -5 runbook all --yes --confirm-cluster "$LAB"
  [[ $output == *"would also lock out $(address lb1)"*13-client-access*--now* ]]
  kept_writing "${NODES[@]}"
  is_accepted "$OLD"
  with_password
}

@test 'status fails for a user, a role or a password that was changed by hand, and its advice helps' {
  for edit in 'user delete shop' 'role delete shop' 'user passwd shop --interactive=false <<<other'; do
    on etcd1 bash -c "/opt/etcd/bin/etcdctls $edit"
    run -1 runbook status
    [[ $output == *@('no such user'|'shop lacks read and write'|'rejects the password')* ]]
    run -0 runbook 13-client-access --yes
    all_work
    run -0 runbook status
  done
}

@test '--forget-node drops a mistyped address, and revokes nothing' {
  typo=$(address lb2 | sed 's/[0-9]*$/199/')
  with_password "s/nodes: \[/&$typo,/"
  run -3 runbook 13-client-access --yes
  with_password
  run -1 runbook status
  follow '.*--forget-node'
  is_accepted "$OLD"
  run -0 runbook status
}

@test 'a revocation during NOSPACE names the alarm, and blames no node' {
  sed -i 's/bcrypt-cost: 4/&, quota-backend-bytes: 16777216/' "$INVENTORY"
  runbook 04-cluster --yes
  run ! on etcd1 sh -ec 'for _ in $(seq 100); do head -c 1000000 /dev/zero | /opt/etcd/bin/etcdctls put /large; done'
  run -1 runbook 13-client-access --revoke shop --yes
  [[ $output == *NOSPACE*14-maintenance* && $output != *'did not accept'* ]]
  runbook 14-maintenance --yes
  run ! is_accepted "$OLD"
  all_work
  run -0 runbook status
}

@test 'an old inventory gives a removed client no access' {
  sed -i 's/^    access:.*/    access: {}/' "$INVENTORY"
  run -0 runbook 13-client-access --yes --confirm-cluster "$LAB"
  with_password
  run -5 runbook all --yes
  [[ $output == *'Not giving shop its access back'* ]]
  has_certificate lb1 "$OLD/shop.crt"
  run -0 runbook 13-client-access --yes --confirm-cluster "$LAB"
  all_work
}
