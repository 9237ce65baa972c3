#!/usr/bin/env bats
# Data is renamed only after the run has named the writes at risk. The printed command brings their keys back.
# The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash

setup_file() {
  lab_up e2e-renamed --lbs 0
}

teardown_file() {
  lab_down
}

value() { ctl etcd1 get "$1" --print-value-only; }

# keys_back MEMBER: runs the command that $output has for this member, and answers its question.
keys_back() {
  local command
  command=$(printed ".*09-restore.* --database $1:") && bash -ec "$command --yes" </dev/null
}

@test 'two machines ran separate clusters with equal IDs, and the advice keeps the keys of both' {
  cd "$BATS_TEST_TMPDIR"
  runbook 01-install
  for host in etcd1 etcd2; do
    on "$host" sh -c 'cat >/etc/systemd/system/etcd.service && systemctl daemon-reload && systemctl enable --now etcd' <<'END'
[Service]
Type=notify
ExecStart=/opt/etcd/bin/etcd --data-dir /srv/etcd
[Install]
WantedBy=multi-user.target
END
    on "$host" env ETCDCTL_API=3 /opt/etcd/bin/etcdctl put "/of-$host" yes
  done
  run -5 runbook all --yes
  follow 'ssh|mkdir'
  runbook all --adopt --yes
  runbook 09-restore --snapshot backups/old-etcd.db --foreign --confirm-cluster "$LAB"
  keys_back etcd2
  [ "$(value /of-etcd1) $(value /of-etcd2)" = 'yes yes' ]
}

@test 'a key that a restore has discarded comes back, and a later value stays' {
  runbook 08-backup --now
  ctl etcd1 put /after-backup yes
  run -0 runbook 09-restore --snapshot latest --confirm-cluster "$LAB"
  [ -z "$(value /after-backup)" ]
  ctl etcd1 put /of-etcd1 later
  keys_back etcd1
  [ "$(value /after-backup) $(value /of-etcd1)" = 'yes later' ]
}

@test 'no write is at risk on a healthy member' {
  run -10 runbook 11-members --replace etcd3 --dry-run --json
  [[ $output != *writes-at-risk* ]]
}

@test 'a key that only the replaced member had comes back' {
  for host in etcd1 etcd2; do
    on "$host" sh -c "systemctl stop etcd && cp -a /var/lib/etcd/$host.etcd /root/copy && systemctl start etcd"
  done
  eventually 30 ctl etcd3 put /only-etcd3 yes
  each systemctl stop etcd
  for host in etcd1 etcd2; do
    on "$host" sh -c "cd /var/lib/etcd && rm -r $host.etcd && mv /root/copy $host.etcd && systemctl start etcd --no-block"
  done
  eventually 60 ctl etcd1 put /of-majority yes

  run -0 runbook 11-members --replace etcd3 --confirm-cluster "$LAB"
  [[ $output == *'The data of etcd3 cannot be compared'*'Stop etcd on etcd3'* ]]
  [ -z "$(value /only-etcd3)" ]
  keys_back etcd3
  [ "$(value /only-etcd3) $(value /of-majority)" = 'yes yes' ]
}
