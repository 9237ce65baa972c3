#!/usr/bin/env bats
# Switches a cluster between variables, flags and a file while a client writes. The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load clients/writer.bash

setup() {
  cd "$ROOT" || return
}

setup_file() { lab_up e2e-styles --lbs 0; }

teardown_file() {
  stop_writing
  lab_down
}

# in_style STYLE [KEYS]: sets the style in the inventory.
in_style() {
  local config="\\n      config: { ${2-} }"
  setting "style: $1${2:+$config}"
}

# running HOST: prints etcd's arguments, one on each line
# shellcheck disable=SC2016 # expands over there
running() { on "$1" sh -c 'tr "\0" "\n" <"/proc/$(systemctl show -p MainPID --value etcd)/cmdline"'; }
# variables HOST: prints the ETCD_ variables of the running etcd
# shellcheck disable=SC2016
variables() { on "$1" sh -c 'tr "\0" "\n" <"/proc/$(systemctl show -p MainPID --value etcd)/environ" | grep ^ETCD_'; }

# The settings have exactly one source, on disk and in the process.
only_env() { each sh -c 'test -e /etc/default/etcd && ! test -e /etc/etcd/etcd.yaml && ! grep -e "--" /etc/systemd/system/etcd.service'; }
only_flags() { each sh -c '! test -e /etc/default/etcd && ! test -e /etc/etcd/etcd.yaml'; }
only_file() { each sh -c 'test -e /etc/etcd/etcd.yaml && ! test -e /etc/default/etcd'; }

@test 'a setting that the style does not support exits with 2, and contacts no host' {
  in_style file 'raft-read-timeout: 9000000000'
  run -2 runbook all --dry-run
  [[ $output == *.hosts.yaml:*': etcd.config: `raft-read-timeout` is not read in a file by etcd 3.5, only as a flag or variable. Set `etcd.style` to env or flags'* ]]
  in_style flags 'client-transport-security: { allowed-cn: [a] }'
  run -2 runbook all --dry-run
  [[ $output == *'`client-transport-security.allowed-cn` has neither flag nor variable'*'Set `etcd.style` to file'* ]]
}

@test 'an unmanaged /etc/default/etcd is refused with exit 5, and is unchanged' {
  in_style env
  for book in 01-install 02-unit 03-datadir 05-pki; do runbook "$book"; done
  on etcd3 sh -c 'echo ETCD_NAME=somebody >/etc/default/etcd'
  run -5 runbook 04-cluster --plaintext
  [[ $output == *'/etc/default/etcd was not written by these runbooks, on etcd3'* ]]
  [ "$(on etcd3 cat /etc/default/etcd)" = ETCD_NAME=somebody ]
  on etcd3 rm /etc/default/etcd
}

@test 'C2: a cluster bootstraps with /etc/default/etcd as its only source of settings' {
  runbook 04-cluster --plaintext
  only_env
  [ "$(on etcd1 stat -c '%U:%G %a' /etc/default/etcd)" = 'root:etcd 640' ]
  [ "$(running etcd1 | wc -l)" = 1 ]
  variables etcd1 | grep -x 'ETCD_LISTEN_PEER_URLS=http://.*:2380'
  on etcd2 /opt/etcd/bin/etcdctl put style env
  before=$(pids)
  unchanged 04-cluster
  [ "$(pids)" = "$before" ]
}

@test 'a stopped plain http cluster changes its style and back, and stays plain http' {
  each systemctl stop etcd
  in_style flags
  unchanged 02-unit
  only_env
  runbook 04-cluster
  only_flags
  running etcd3 | grep -x -- '--listen-client-urls=http://.*'
  [ "$(on etcd2 /opt/etcd/bin/etcdctl get --print-value-only style)" = env ]
  in_style env
  runbook 04-cluster --yes
}

@test 'a cluster with variables migrates to TLS while a client writes' {
  start_writing
  runbook 06-tls --yes
  nothing_lost
  each grep -x 'ETCD_LISTEN_CLIENT_URLS="https://[^"]*"' /etc/default/etcd
  only_env
  unchanged 06-tls
  unchanged 02-unit
}

@test 'a variable in a drop-in is refused with exit 5 and the file name' {
  on etcd2 sh -c 'mkdir -p /etc/systemd/system/etcd.service.d && printf "[Service]\nEnvironment=ETCD_SNAPSHOT_COUNT=7\n" >/etc/systemd/system/etcd.service.d/mine.conf'
  run -5 runbook 04-cluster
  [[ $output == *'etcd2 has conflicting settings in /etc/systemd/system/etcd.service.d/mine.conf'* ]]
  [[ $output == *'Environment=ETCD_SNAPSHOT_COUNT=7'* ]]
  on etcd2 rm -r /etc/systemd/system/etcd.service.d
}

@test 'a switch from variables to flags under load resumes after a kill' {
  in_style flags
  start_writing
  begin 04-cluster --yes
  eventually 60 happened "$CHANGING"
  sometime 3
  kill_run
  runbook 04-cluster --yes --wait 2m
  nothing_lost
  only_flags
  all_serve
  settled
  before=$(pids)
  unchanged 04-cluster
  [ "$(pids)" = "$before" ]
}

@test 'B1: the unit has the flags, user, directory, limits and restart policy' {
  running etcd1 | grep -x -- --name=etcd1
  running etcd1 | grep -x -- '--peer-client-cert-auth=true'
  [ -z "$(variables etcd1)" ]
  run -0 on etcd1 systemctl show etcd -p User -p WorkingDirectory -p LimitNOFILE -p Restart
  [ "$(sort <<<"$output" | tr '\n' ' ')" = 'LimitNOFILE=65536 Restart=on-failure User=etcd WorkingDirectory=!/var/lib/etcd/etcd1.etcd ' ]
  # shellcheck disable=SC2016 # expands over there
  run -0 on etcd1 sh -c 'pid=$(systemctl show -p MainPID --value etcd)
    stat -c %U "/proc/$pid" && readlink "/proc/$pid/cwd"'
  [ "$output" = $'etcd\n/var/lib/etcd/etcd1.etcd' ]
  on etcd1 systemd-analyze verify --man=no /etc/systemd/system/etcd.service
}

@test 'a flag with %, $, spaces and quotes reaches etcd unchanged, and a comment restarts nothing' {
  in_style flags "host-whitelist: '*,50% of \$HOME \"x\"'"
  run -0 runbook 04-cluster --yes
  running etcd3 | grep -xF -- '--host-whitelist=*,50% of $HOME "x"'
  before=$(pids)
  on etcd3 sh -c 'echo "# by hand" >>/etc/systemd/system/etcd.service && systemctl daemon-reload'
  runbook 04-cluster --yes
  run ! on etcd3 grep 'by hand' /etc/systemd/system/etcd.service
  [ "$(pids)" = "$before" ]
}

@test 'a style change with a bad setting is rolled back on the first member' {
  # etcd needs a port here, but checks that only at startup.
  in_style env 'cors: "https://example.com"'
  before=$(pids)
  run -1 runbook 04-cluster --yes
  [[ $output == *'etcd'?' is rolled back and healthy'* ]]
  [ "$(comm -12 <(echo "$before") <(pids) | wc -l)" = 2 ]
  only_flags
  all_serve
}

@test 'a cluster switches from flags to a file under load, and reruns change nothing' {
  in_style file
  start_writing
  runbook 04-cluster --yes
  nothing_lost
  only_file
  [ "$(running etcd2 | tail -n 1)" = /etc/etcd/etcd.yaml ]
  [ "$(ctl etcd3 get --print-value-only style)" = env ]
  runbook all --yes
  unchanged all
}

@test 'an ignored variable is reported, and a stale managed file is removed without a restart' {
  before=$(pids)
  on etcd1 sh -c 'mkdir -p /etc/systemd/system/etcd.service.d && printf "[Service]\nEnvironment=ETCD_SNAPSHOT_COUNT=7\n" >/etc/systemd/system/etcd.service.d/mine.conf'
  on etcd1 sh -c 'echo "# Managed by etcd-runbooks" >/etc/default/etcd'
  run -0 runbook 04-cluster --yes
  [[ $output == *'etcd ignores “Environment=ETCD_SNAPSHOT_COUNT=7” in /etc/systemd/system/etcd.service.d/mine.conf'* ]]
  only_file
  [ "$(pids)" = "$before" ]
}
