#!/usr/bin/env bats
# A team installs the runbooks from a git URL, outside of the checkout. The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash

setup_file() {
  lab_up e2e-package
  "$ROOT/test/lab/install-package.sh" git "$BATS_FILE_TMPDIR/infra"
  cd "$BATS_FILE_TMPDIR/infra" || return
  sed "s|File: keys/|File: $ROOT/test/lab/keys/|" "$INVENTORY" | install -m 644 /dev/stdin hosts.yaml
  installed_files >../installed
}

teardown_file() { lab_down; }

setup() { cd "$BATS_FILE_TMPDIR/infra" || return; }

installed_files() { find node_modules -path node_modules/.cache -prune -o -type f -printf '%p %C@\n' | sort; }

# example NUMBER: a code block of the installed docs/own-runbook.md
example() { awk -v number="$1" '/^```$/ { code = 0 } code && n == number; /^```[a-z]/ { code = 1; n++ }' node_modules/etcd-runbooks/docs/own-runbook.md; }

@test 'H10: all.ts from a git URL creates a cluster, and the command that status prints repairs it' {
  [ ! -e node_modules/etcd-runbooks/test/lab ]
  npx zx runbooks/all.ts --yes
  on etcd2 systemctl stop etcd
  run -1 npx zx runbooks/status.ts
  follow 'npx zx runbooks/04-cluster'
  npx zx runbooks/status.ts
}

@test 'the own runbooks of the guide run' {
  mkdir -p runbooks/templates
  example 1 >runbooks/restart.ts
  example 3 >runbooks/templates/journald.conf
  example 4 >runbooks/20-journal.ts
  before=$(pids)
  npx zx runbooks/restart.ts --yes
  [ "$(pids)" != "$before" ]
  npx zx runbooks/20-journal.ts --size 2G
  on etcd1 grep -x SystemMaxUse=2G /etc/systemd/journald.conf.d/etcd.conf
}

@test 'the files of the team stay out of node_modules' {
  echo '    access: { billing: /billing/ }' >>hosts.yaml
  npx zx runbooks/13-client-access.ts --yes
  npx zx runbooks/15-monitoring.ts
  npx zx runbooks/08-backup.ts --now
  npx zx runbooks/09-restore.ts --snapshot latest --confirm-cluster "$LAB"
  ls -d {pki,backups,monitoring}/"$LAB" .runs
  installed_files | diff ../installed -
  run -1 grep -r -e "$LAB" -e SystemMaxUse=. node_modules/.cache
}

@test 'after another zx has taken the link, the command that etcd-runbooks prints repairs the cluster' {
  ln -sf ../zx/build/cli.js node_modules/.bin/zx
  on etcd2 systemctl stop etcd
  run -1 npx --offline etcd-runbooks status
  follow 'node_modules/.bin/etcd-runbooks 04-cluster'
  node_modules/.bin/etcd-runbooks status
}
