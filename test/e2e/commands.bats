#!/usr/bin/env bats
# The plan and the record have the commands that change a host. The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash

setup_file() { lab_up e2e-commands; }
teardown_file() { lab_down; }

# Prints the commands in a file of events, for each host in their order. Placeholders and their values become X.
# A plan cannot know the leader of a new cluster, so the first backup counts for no host.
commands_in() {
  node -e '
    const events = require("fs").readFileSync(0, "utf8").trim().split("\n").map(line => JSON.parse(line))
    for (const { event, host, step, command } of events)
      if (event === "command") console.log(/^Save and test/.test(step) ? "follower" : host, JSON.stringify(command))' <"$1" |
    sed -E "s/<time>|<ID of a follower>|[0-9]{8}T[0-9]{6}Z|\b[0-9]{13}\b|\b[0-9a-f]{14,16}\b/X/g; s/'//g" | sort -s -k 1,1
}

# as_planned NAME [FLAG…]: the real run has exactly the commands of the dry run
as_planned() {
  PLAN=$BATS_TEST_TMPDIR/plan EVENTS=$BATS_TEST_TMPDIR/real
  runbook "$@" --dry-run --json >"$PLAN" || [ $? = 10 ]
  runbook "$@" --yes --json >"$EVENTS"
  diff <(commands_in "$PLAN") <(commands_in "$EVENTS")
  [ "$(grep -c '"event":"command"' "$EVENTS")" = "$(grep -c '"event":"command".*"exit":0' "$EVENTS")" ]
}

# Other labs write their records into the same directory.
last_record() { dirname "$(grep -ls "\"cluster\":\"$LAB\"" "$ROOT"/test/lab/.runs/*-"$1"{,-[0-9]}/events.jsonl | sort | tail -n 1)"; }

@test 'H1: a verbose dry run shows the new files and the commands, and so does its report' {
  run -10 runbook all --dry-run
  [[ ${lines[-1]} == 'Add --verbose to see the commands and the new files.' ]]
  [[ $output != *'checked again'* ]]
  run -10 runbook all --dry-run --verbose
  for text in 'ExecStart=/opt/etcd/' 'client-cert-auth: true' 'name: etcd3' 'frontend clients' '$ useradd --system' \
    'write /etc/etcd/etcd.yaml (0640 root:etcd)' '$ systemctl start etcd.service' 'apt-get install'; do
    [[ $output == *"$text"* ]]
    grep -qF "$text" "$(last_record all-dry-run)/report.html"
  done
  [[ $output != *put_file* && $output != *upload0* ]]
}

@test 'H1: a first setup runs the commands of its plan' {
  as_planned all
  grep -q 'systemctl start etcd.service' "$(last_record all)/report.html"
}

@test 'H1: a rolling restart runs the commands of its plan' {
  setting 'config: { quota-backend-bytes: 30000000 }'
  as_planned 04-cluster
  [ "$(commands_in "$EVENTS" | grep -c 'systemctl restart etcd')" = 3 ]
  commands_in "$EVENTS" | grep 'etcdctl move-leader'
}

@test 'H1: a defragmentation runs the commands of its plan' {
  on etcd1 bash -lc 'head -c 1000000 /dev/zero | tr "\0" x >/tmp/x; while etcdctl put big </tmp/x; do :; done'
  as_planned 14-maintenance
  [ "$(commands_in "$EVENTS" | grep -c ' defrag')" = 3 ]
}

@test 'H1: a restore runs the commands of its plan' {
  runbook 08-backup --now
  ctl etcd1 put later 1
  as_planned 09-restore --snapshot latest --confirm-cluster "$LAB"
  [ "$(commands_in "$EVENTS" | grep -c 'etcdutl snapshot restore')" = 3 ]
}

@test 'H1: a reboot runs the commands of its plan' {
  as_planned 18-reboot
}

@test 'H1: the record of a killed run has the restart that was running' {
  setting 'config: { quota-backend-bytes: 40000000 }'
  begin 04-cluster --yes
  eventually 60 happened '"event":"command".*systemctl restart'
  kill_run
  grep '"event":"command".*systemctl restart etcd.service.*"exit":0' "$(last_record 04-cluster)/events.jsonl"
  grep '"event":"script".*until_ok' "$(last_record 04-cluster)/events.jsonl"
  runbook 04-cluster --yes --wait 2m
}

@test 'H1: the record of a failed run has the failed command and the rollback' {
  setting 'config: { quota-backend-bytes: 40000000, cipher-suites: [NONSENSE] }'
  run -1 runbook 04-cluster --yes --verbose
  [[ $output == *'has joined the cluster   # exit 1'*'roll back the files of etcd.service'*'$ systemctl restart etcd'* ]]
  grep -q '"event":"command".*"exit":1' "$(last_record 04-cluster)/events.jsonl"
}

@test 'H1: no password and no key is in a plan, a record or a report' {
  secrets=$BATS_TEST_TMPDIR
  (umask 077 && echo restic-canary-1 >"$secrets/restic" && echo 'AWS_SECRET_ACCESS_KEY=storage-canary-2' >"$secrets/environment")
  setting 'config: { quota-backend-bytes: 40000000 }'
  cat >>"$INVENTORY" <<END
    access: { pg: { patroni: /service/ } }
    backup:
      copy: echo copy-canary-3
      elsewhere: { repository: $secrets/repository, passwordFile: $secrets/restic, environmentFile: $secrets/environment }
END
  on etcd1 rm /opt/etcd/libexec/etcd-backup
  {
    runbook 08-backup --dry-run --verbose || :
    runbook 13-client-access --dry-run --verbose || :
    runbook 13-client-access --yes --verbose
    runbook 12-rotate-certificates --yes --verbose
  } >"$secrets/screen"
  grep -q 'write /etc/etcd/restic/environment' "$secrets/screen"
  grep -q 'etcdctl user add pg' "$secrets/screen"
  password=$(cat "$ROOT/test/lab/pki/$LAB/access/pg/password")
  run -1 grep -rlE "canary-[0-9]|$password|PRIVATE KEY" "$secrets/screen" "$ROOT/test/lab/.runs"
}
