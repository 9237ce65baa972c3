#!/usr/bin/env bats
# Restores are checked first, are atomic, and resume after a kill. The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash

setup_file() {
  lab_up e2e-restore --lbs 0
  # A scheduled backup would change what `latest` means in the middle of a test.
  sed -i 's/^    etcd:/    backup: { schedule: yearly }\n&/' "$INVENTORY"
  runbook all --yes
  ctl etcd1 put /then yes
  runbook 08-backup --now
  export SNAPSHOT
  SNAPSHOT=$(ls "$ROOT"/test/lab/backups/e2e-restore/*.db | tail -n 1)
  ctl etcd1 put /since yes
}

teardown_file() {
  lab_down
  rm -rf "$ROOT/test/lab/backups/e2e-restore"
}

setup() {
  RUN=''
}

teardown() {
  [ -z "$RUN" ] || kill -KILL "$RUN" 2>/dev/null || :
}

restore() { runbook 09-restore --confirm-cluster e2e-restore "$@"; }

data() { each sh -c 'cd /var/lib/etcd && ls -d ./*'; }
revision() { ctl etcd2 endpoint status -w fields | awk '$1 == "\"Revision\"" { print $3 }'; }
cluster_id() { ctl etcd2 endpoint status -w fields | awk '$1 == "\"ClusterID\"" { print $3 }'; }

# as_then: every member serves exactly the snapshot's keys, and the restore is finished.
as_then() {
  all_serve
  local member
  for member in $MEMBERS; do
    [ "$(ctl "$member" get --prefix --keys-only / | grep .)" = /then ]
  done
  each systemctl is-enabled etcd
  each systemctl is-active etcd-backup.timer
  ! data | grep -E 'restore$|restoring$'
}

# marked: a member has the marker file of an unfinished restore.
marked() { each sh -c 'ls /var/lib/etcd' | grep -q restoring; }

@test "E4: a restore without the cluster's name changes no data" {
  processes=$(pids)
  directories=$(data)
  run -2 runbook 09-restore --snapshot "$SNAPSHOT" --yes
  [[ $output == *'No host was contacted. Next: use --confirm-cluster e2e-restore (exit 2)'* ]]
  run -2 runbook 09-restore --snapshot "$SNAPSHOT" --confirm-cluster demo
  [[ $output == *'does not match the selected cluster'* ]]
  run -2 runbook 09-restore
  [[ $output == *'No snapshot was named'* ]]
  run -10 runbook 09-restore --snapshot "$SNAPSHOT" --dry-run
  [[ $output == *'Stop all members'* ]]
  [ "$(pids)" = "$processes" ]
  [ "$(data)" = "$directories" ]

  run -130 script -qec "'$ROOT/bin/zx' '$ROOT/runbooks/09-restore.ts' --hosts '$INVENTORY' --snapshot '$SNAPSHOT' --yes" \
    "$BATS_TEST_TMPDIR/seen" <<<'e2e'
  [[ $output == *'Type e2e-restore to continue'* ]]
  [ "$(pids)" = "$processes" ]
  run ! marked
  [ "$(ctl etcd1 get --print-value-only /since)" = yes ]
}

@test "E4: a truncated, modified or foreign snapshot is refused before any host is contacted" {
  before=$(pids)
  bad=$BATS_TEST_TMPDIR/bad
  head -c 10000 "$SNAPSHOT" >"$bad.short"
  head -c -32 "$SNAPSHOT" >"$bad.copy"
  { head -c 9000 "$SNAPSHOT" && printf X && tail -c +9002 "$SNAPSHOT"; } >"$bad.changed"
  : >"$bad.empty"
  for kind in short copy changed empty absent; do
    run -2 restore --snapshot "$bad.$kind"
    [[ $output == *'No host was contacted.'* ]]
  done
  cp "$SNAPSHOT" "$bad.db"
  run -2 restore --snapshot "$bad.db"
  [[ $output == *'has no manifest'*'--foreign'* ]]
  sed 's/"cluster":"e2e-restore"/"cluster":"prod"/' "${SNAPSHOT%db}json" >"$bad.json"
  run -2 restore --snapshot "$bad.db"
  [[ $output == *'is a snapshot of the cluster prod, not of e2e-restore'* ]]
  [ "$(pids)" = "$before" ]
}

@test "E4: a damaged copy on a member is detected before any member stops, and is sent again" {
  before=$(pids)
  # The unconfirmed restore has left its copies.
  on etcd2 sh -c 'cd /var/lib/etcd/*restore && rm prepared && printf X | dd of="$(ls ./*.db)" bs=1 seek=9000 conv=notrunc'
  run -1 restore --snapshot "$SNAPSHOT"
  [[ $output == *'checksum of the snapshot does not match'*'to send a new copy'* ]]
  [ "$(pids)" = "$before" ]
  run -10 restore --snapshot "$SNAPSHOT" --dry-run
  [[ $output == *'Copy the snapshot to the members'* ]]
}

@test "E4: a restore recovers the keys on every member, with a new cluster ID and a higher revision" {
  was=$(cluster_id)
  seen=$(revision)
  # Use a new snapshot, because the unconfirmed runs have already staged the first.
  ctl etcd1 del /since
  on etcd2 systemctl start etcd-backup
  latest=$(on etcd2 sh -c 'ls /var/backups/etcd/*/*-etcd2-*.db' | tail -n 1)
  on etcd1 sh -c 'for key in 1 2 3 4 5 6 7 8; do /opt/etcd/bin/etcdctls put "/since/$key" yes; done' >/dev/null
  # `latest` stays the confirmed backup, even after a kill and a newer backup.
  begin 09-restore --snapshot latest --confirm-cluster e2e-restore
  eventually 60 happened '"phase":"begin".*"step":"Copy the '
  kill_run
  each systemctl start etcd-backup
  run -0 restore --snapshot latest
  [[ $output == *"the snapshot is ${latest##*/}, saved "*', revision '*', hash '* ]]
  [[ $output == *'The old data is kept in'*'etcd1.etcd.before-'*'etcd3.etcd.before-'* ]]
  as_then
  # No member waited for peers that were also stopping or starting.
  each sh -c '! journalctl -qu etcd -o cat | grep -E "leader transfer took too long|failed hash kv request.*deadline exceeded"'
  [ "$(cluster_id)" != "$was" ]
  [ "$(revision)" -gt 1000000000 ]
  run ! ctl etcd1 watch --rev="$seen" /then
  [[ $output == *'required revision has been compacted'* ]]
  [ "$(data | grep -c 'etcd.before-')" = 3 ]
  unchanged all
  unchanged 09-restore --snapshot latest --confirm-cluster e2e-restore
}

@test "E4: a killed restore resumes at any stage, and blocks other runbooks and starts at boot" {
  mapfile -t stages < <(kill_at 'Copy the' 'Restore the' Disable Stop Rename Start Enable)
  for stage in "${stages[@]}"; do
    ctl etcd1 put /since yes
    reached=$(revision)
    begin 09-restore --snapshot "$SNAPSHOT" --confirm-cluster e2e-restore --again
    eventually 120 happened "\"phase\":\"begin\".*\"step\":\"$stage "
    kill_run
    # The hosts finish their running commands, which may complete the restore.
    each timeout 60 flock /run/etcd-runbooks/lock true
    echo "killed at $stage"
    if marked; then
      run -5 runbook 04-cluster --yes --wait 2m
      [[ $output == *'09-restore is not finished on '*'zx runbooks/09-restore.ts '* ]]
      run runbook status
      [[ $output == *'zx runbooks/09-restore.ts'* ]]
    fi
    if [ "$stage" = Rename ]; then
      fault restart etcd2
      eventually 30 on etcd2 systemctl is-system-running --wait || :
      run ! on etcd2 systemctl is-active etcd
    fi
    if marked; then run -0 runbook 09-restore --wait 2m; else run -0 restore --snapshot "$SNAPSHOT" --again --wait 2m; fi
    as_then
    [ "$(revision)" -gt "$reached" ]
  done
  unchanged all
}

@test 'G10: a member that still loads at the timeout is not rolled back, and not restarted again' {
  on etcd2 sh -ec 'mkdir -p /run/systemd/system/etcd.service.d
    cat >/run/systemd/system/etcd.service.d/loading.conf
    systemctl daemon-reload
    echo "max-snapshots: 6" >>/etc/etcd/etcd.yaml' <<'END'
[Service]
ExecStartPre=/bin/sh -c 'until [ -e /run/loaded ]; do sleep 0.2; done'
END
  setting 'dataTimeoutSeconds: 6'
  run runbook 04-cluster --yes
  alter
  invocation=$(on etcd2 sh -c 'touch /run/loaded; systemctl show -p InvocationID etcd')
  [ "$status" = 1 ]
  [[ $output == *'etcd2 is still loading its database after 6 s'*'dataTimeoutSeconds: 12'* ]]
  runbook 04-cluster --yes
  [ "$(on etcd2 systemctl show -p InvocationID etcd)" = "$invocation" ]
  on etcd2 sh -c 'rm /run/systemd/system/etcd.service.d/loading.conf && systemctl daemon-reload'
  settled
}

# alone HOST DIRECTORY: starts an unmanaged etcd on other ports. The snapshot has authentication, so the admin needs TLS
alone() {
  on "$1" systemd-run --quiet --unit alone /opt/etcd/bin/etcd --name alone --data-dir "$2" \
    --listen-client-urls https://127.0.0.1:12379 --advertise-client-urls https://127.0.0.1:12379 --client-cert-auth \
    --trusted-ca-file /etc/etcd/ssl/client-ca.crt --cert-file /etc/etcd/ssl/server/tls.crt --key-file /etc/etcd/ssl/server/tls.key \
    --listen-peer-urls http://127.0.0.1:12380
  eventually 30 ctl_alone "$1" endpoint health
}
ctl_alone() { on "$1" /opt/etcd/bin/etcdctls --endpoints https://127.0.0.1:12379 "${@:2}"; }
end_alone() { on "$1" systemctl stop alone; }

@test "E5: etcd's own tool restores a snapshot from these runbooks" {
  on etcd2 rm -rf /var/tmp/elsewhere /var/tmp/elsewhere.db
  on etcd2 sh -c 'cat >/var/tmp/elsewhere.db' <"$SNAPSHOT"
  tool=etcdutl
  on etcd2 test -e /opt/etcd/bin/etcdutl || tool=etcdctl
  on etcd2 env ETCDCTL_API=3 "/opt/etcd/bin/$tool" snapshot restore /var/tmp/elsewhere.db --name alone \
    --data-dir /var/tmp/elsewhere --initial-cluster alone=http://127.0.0.1:12380 \
    --initial-advertise-peer-urls http://127.0.0.1:12380
  alone etcd2 /var/tmp/elsewhere
  [ "$(ctl_alone etcd2 get --print-value-only /then)" = yes ]
  end_alone etcd2
}

@test "G10: on a small disk, a new backup replaces the oldest backup, and 08 and status warn in advance" {
  on etcd1 sh -c 'yes | head -c 1000000 | /opt/etcd/bin/etcdctls put /large'
  # The database keeps its size after a defragmentation.
  ctl etcd3 defrag
  size=$(ctl etcd3 endpoint status -w fields | awk '$1 == "\"DBSize\"" { print $3 }')
  on etcd3 mount -t tmpfs -o size=$((128000000 + size * 9 / 2)) tmpfs /var/backups/etcd
  run -0 runbook 08-backup
  [[ $output == *'etcd3 has room for 2 backups of '*'should keep 31'*'keepDaily: 1'* ]]
  # shellcheck disable=SC2016 # expands over there
  on etcd3 sh -ec 'cd /var/backups/etcd/e2e-restore
    for day in 1 2 3 4; do
      systemctl reset-failed
      systemctl start etcd-backup
      for file in $(ls | tail -n 2); do mv "$file" "e2e-restore-etcd3-2020010${day}T000000Z.${file##*.}"; done
    done
    ls *20200103*.db *20200104*.db
    ! ls *20200101*'

  on etcd3 mount -o remount,size=100m /var/backups/etcd
  run -1 runbook status
  [[ $output == *'etcd3 has '*' for its next backup, but needs '* ]]
  on etcd3 sh -c 'cat /var/backups/etcd/*/*20200104*.db && umount /var/backups/etcd' >"$BATS_FILE_TMPDIR/large.db"
}

@test "G10: a snapshot over the quota is refused, and the advice works while the cluster is down" {
  each sh -c 'systemctl kill -s KILL etcd; systemctl stop etcd
    sed -i "s/^quota-backend-bytes: .*/quota-backend-bytes: 1000000/" /etc/etcd/etcd.yaml'
  setting 'config: { quota-backend-bytes: 1000000 }'
  directories=$(data)
  run -5 restore --snapshot "$BATS_FILE_TMPDIR/large.db" --foreign
  [[ $output == *'The snapshot is too large for the quota: '*' MB of 1.0 MB'* ]]
  [ "$(data)" = "$directories" ]

  setting "config: { $(grep -om 1 'quota-backend-bytes: [0-9]*' <<<"$output") }"
  restore --snapshot "$BATS_FILE_TMPDIR/large.db" --foreign
  ctl etcd2 put /since yes
  unchanged 04-cluster
}
