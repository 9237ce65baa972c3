#!/usr/bin/env bats
# Follows “Connect Patroni” and “Restore under Patroni” in docs/patroni.md, and checks their output. The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/replay.bash
load cluster/sections.bash
load clients/patroni.bash
load clients/patroni-on-members.bash

setup_file() {
  lab_up e2e-patroni-guide --lbs 0
  NET=$(address etcd1 | cut -d. -f1-3)
  export NET
  runbook all --yes
  install_patroni
}
teardown_file() { lab_down; }

in_lab() { sed "s/10\.0\.0\./$NET./g; s,pki/main/,pki/$LAB/,g"; }
npx() { recorded runbook "$(basename "$2" .ts)" "${@:3}" --yes --confirm-cluster "$LAB"; }

# section HEADING: runs its commands, and compares its output
section() {
  eval "$(page_commands docs/patroni.md "$1")"
  shows_transcript docs/patroni.md "$1"
}

@test 'a new Patroni gets its files, and starts with the settings of its folder' {
  ONLY_YAML=yes page_commands docs/patroni.md 'Connect Patroni' | in_lab >>"$INVENTORY"
  section 'Connect Patroni'
  on_nodes install -o postgres -m 600 /dev/stdin /etc/patroni/patroni.yml <"$ROOT/test/lab/pki/$LAB/access/pg/patroni.yml"
  start_nodes
  eval "$(page_commands docs/patroni.md 'Connect Patroni')"
  runbook status
}

@test 'a restore restarts Patroni, and loses no row' {
  runbook 08-backup --now --yes
  section 'Restore under Patroni'
  keeps_rows
}
