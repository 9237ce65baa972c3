#!/usr/bin/env bats
# A second circumstance changes the advice. Each test follows the printed commands.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash

setup_file() {
  lab_up e2e-two-faults --lbs 0
  setting 'config: { quota-backend-bytes: 20000000 }'
  runbook all --yes
  ctl etcd1 put /kept yes
}

teardown_file() {
  lab_down
}

@test 'G1: the database fills while a machine is off, and one command ends the outage' {
  fault kill etcd3
  on etcd1 sh -c "head -c 900000 /dev/zero | tr '\\0' x >/tmp/value"
  eventually 20 ctl etcd1 put /ready yes
  run -1 on etcd1 sh -c 'for n in $(seq 40); do /opt/etcd/bin/etcdctl --cacert /etc/etcd/ssl/client-ca.crt \
    --cert /etc/etcd/ssl/client/tls.crt --key /etc/etcd/ssl/client/tls.key put /junk </tmp/value || exit; done'
  run -1 runbook status
  [[ $(grep -m 1 -A 3 '✗' <<<"$output") == *NOSPACE*14-maintenance.ts*'--without etcd3'* ]]
  run -0 runbook 14-maintenance --without etcd3 --yes
  [ "$(ctl etcd1 put /again yes)" = OK ]

  # etcd3 replays the writes that filled the database.
  fault start etcd3
  eventually 60 ctl etcd3 get /again
  runbook 14-maintenance --yes
  [ "$(ctl etcd3 put /again yes)" = OK ]
  run -0 runbook status

  # The new members of later tests replay these writes too. 11-members predicts that only for a log above 64 MB.
  sed -i 's/quota-backend-bytes: 20000000/quota-backend-bytes: 100000000/' "$INVENTORY"
  runbook 04-cluster --yes
}

@test 'G1: two disks are not mounted, and no runbook restores over them' {
  for host in etcd2 etcd3; do
    on "$host" sh -c 'systemctl stop etcd && mkdir -m 710 /srv/disk && chgrp etcd /srv/disk && mv /var/lib/etcd/* /srv/disk &&
      echo "/srv/disk /var/lib/etcd none bind,noauto 0 0" >>/etc/fstab'
  done
  run -5 runbook 09-restore --from-survivor --confirm-cluster "$LAB"
  [[ $output == *'is not mounted on etcd2'*etcd3* ]]
  run -5 runbook 04-cluster --yes
  run runbook status
  [[ $output == *'is not mounted on '*'mount /var/lib/etcd'* && $output != *09-restore* && $output != *11-members* ]]
  follow 'ssh .* mount '
  runbook 04-cluster --yes
  [ "$(ctl etcd3 get /kept --print-value-only)" = yes ]
}

@test 'the start time of etcd agrees with the time that systemd has recorded' {
  measured=$(on etcd1 sh -c "$(cat "$ROOT/runbooks/etcd/pki/certificates.sh"); start_time etcd.service")
  recorded=$(on etcd1 stat -c %Y /run/systemd/units/invocation:etcd.service)
  ((measured >= recorded - 2 && measured <= recorded + 5))
}

lose_data() { on "$1" sh -c "systemctl stop etcd && mv /var/lib/etcd/$1.etcd /srv/lost.$SRANDOM"; }

@test 'a missing backup mount blocks only the backups on its member' {
  unmount() { on "$1" sh -c 'mv /var/backups/etcd /srv/nfs && mkdir /var/backups/etcd &&
    echo "/srv/nfs /var/backups/etcd none bind,noauto 0 0" >>/etc/fstab'; }
  unmount etcd1
  unmount etcd2
  run -0 runbook 08-backup --now
  [[ $output == *'not mounted on etcd1, etcd2'*'a snapshot on etcd3'* ]]

  unmount etcd3
  run -0 runbook 09-restore --snapshot list
  [[ $output == *'mount /var/backups/etcd'* ]]
  lose_data etcd3
  run -0 runbook 11-members --yes
  run -0 runbook 09-restore --snapshot "$ROOT/test/lab/backups/$LAB"/*.db --yes --confirm-cluster "$LAB"
  run -5 runbook 08-backup --now
  [ -z "$(each ls -A /var/backups/etcd)" ]
  follow 'ssh .* mount '
  run -0 runbook 08-backup --now
}

@test 'two members do not start for an unknown reason, and the survivor restores the cluster' {
  head -c 500000 /dev/zero | tr '\0' x | ctl etcd1 put /large
  for host in etcd2 etcd3; do
    on "$host" sh -c "systemctl stop etcd && truncate -s 16384 /var/lib/etcd/$host.etcd/member/snap/db &&
      systemctl start etcd --no-block"
  done
  eventually 30 on etcd3 sh -c 'systemctl show -p NRestarts etcd | grep -v =0'
  run -1 runbook status
  [[ $output == *'cannot be repaired'*09-restore.ts*--from-survivor* && $output != *11-members* ]]
  for _ in etcd2 etcd3 restored; do
    run runbook 09-restore --from-survivor --yes --confirm-cluster "$LAB"
    [ "$status" != 0 ] || break
    follow 'ssh .* mv '
  done
  [ "$(ctl etcd3 get /kept --print-value-only)" = yes ]
}

@test 'quorum is lost during a join, and the survivor restores the cluster' {
  lab up --name "$LAB" --members 4 --lbs 0
  spare=$(address etcd4)
  setting 'config: { quota-backend-bytes: 100000000 }'
  lose_data etcd3
  begin 11-members --yes
  eventually 180 happened '"phase":"end".*"step":"Add etcd3'
  kill_run
  ctl etcd1 put /last yes
  fault kill etcd2
  run -1 runbook status
  [[ $output == *'give etcd2 a new machine'* && $output != *11-members.ts* ]]

  sed -i "s/^      etcd2: .*/      etcd2: $spare/" "$INVENTORY"
  run -1 runbook status
  [[ $output == *09-restore.ts*'--from-survivor --set-up'* && $output != *11-members.ts* ]]
  run -0 runbook 09-restore --from-survivor --set-up --yes --confirm-cluster "$LAB" --wait 2m
  for host in etcd1 etcd3 etcd4; do [ "$(ctl "$host" get /last --print-value-only)" = yes ]; done
  run -1 runbook status
  [[ $output == *'certificates of the old '*11-members.ts* ]]
  runbook 11-members --yes --confirm-cluster "$LAB"
  run -0 runbook status
}
