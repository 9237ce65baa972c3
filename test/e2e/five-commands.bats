#!/usr/bin/env bats
# A new team types the five commands of docs/production.md, with the real npm, as a user with sudo. The tests build on one another.
# lb1 is the operator's machine, and lb2 the backup server. Patroni runs on etcd1 and etcd2.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load clients/patroni.bash
load clients/patroni-on-members.bash

setup_file() {
  lab_up e2e-five-commands --lbs 2 --user admin
  NET=$(address etcd1 | cut -d. -f1-3)
  export NET
  for host in etcd1 etcd2 etcd3 lb1 lb2; do as_root $host sh -c "cp -r ~admin/.ssh /root"; done
  prepare_operator
}
teardown_file() { lab_down; }

setup() { [ ! -e "$BATS_FILE_TMPDIR/failed" ] || skip 'an earlier step failed'; }
teardown() { [ "${BATS_TEST_COMPLETED-}" ] || touch "$BATS_FILE_TMPDIR/failed"; }

# The helpers for Patroni need root. Only the operator is admin.
on() {
  local host=$1
  shift
  ssh -F "$LAB_KEYS/config" -l root "$host" "${*@Q}"
}
as_operator() { ssh -F "$LAB_KEYS/config" lb1 "${*@Q}"; }

# The machine has Node.js, restic and a mail server. The user has logged in to each host once.
prepare_operator() {
  local home=$BATS_FILE_TMPDIR/home npm
  # exim4 has only an init script, and the lab has masked the generator for those.
  on lb1 sh -ec 'rm /etc/systemd/system-generators/systemd-sysv-generator
    apt-get -qq update && DEBIAN_FRONTEND=noninteractive apt-get -qq install -y libatomic1 restic bsd-mailx exim4 >/dev/null'
  install -D "$(command -v node)" "$home/.nvm/bin/node"
  npm=$(dirname "$(readlink -f "$(command -v npm)")")
  cp -r "${npm%/bin}" "$home/.nvm/npm"
  for name in npm npx; do ln -s ../npm/bin/$name-cli.js "$home/.nvm/bin/$name"; done
  # The lab has no registry. So a first installation fills npm's cache.
  mv "$home/$(npm pack --silent --pack-destination "$home" "$ROOT")" "$home/etcd-runbooks.tgz"
  npm install --silent --prefix "$BATS_FILE_TMPDIR/first" --cache "$home/.npm" "$home/etcd-runbooks.tgz"
  mkdir "$home/clone"
  git -C "$ROOT" ls-files -z | tar -c -C "$ROOT" --null -T - | tar -x -C "$home/clone"
  npm ci --silent --omit=dev --prefix "$home/clone" --cache "$home/.npm"
  printf 'offline=true\nregistry=%s\n' "$(npm config get registry)" >"$home/.npmrc"
  install -Dm 600 -t "$home/.ssh" "$LAB_KEYS/id_ed25519" "$LAB_KEYS/known_hosts"
  mkdir "$home/our etcd"
  tar -c -C "$home" . | as_operator tar -x --no-overwrite-dir
  as_operator .nvm/bin/node --version || skip 'this Node.js needs libraries that a lab host lacks'
}

# typed COMMANDS: in the team's directory, with the umask of Ubuntu. As with nvm, only this shell finds Node.js
typed() { as_operator sh -ec "umask 002; PATH=~/.nvm/bin:\$PATH; cd 'our etcd'; $1"; }

# step NUMBER: the command of docs/production.md, with the lab's addresses
step() { commands_of_step "$1" | sed "s/10\.0\.0\./$NET./g; s,TARBALL-OR-GIT-URL,../etcd-runbooks.tgz,"; }

# answered COMMAND: on a terminal. The operator types the cluster's name, and answers no other question
answered() {
  local screen=$BATS_TEST_TMPDIR/screen
  typed "script -qfec 'stty cols 120; $1' /dev/null" >"$screen" < <(
    eventually 120 grep -F 'Type main to continue' "$screen" >/dev/null && echo main
    eventually 600 grep -E 'Next:|\(exit ' "$screen" >/dev/null
  ) || { cat "$screen" && return 1; }
  cat "$screen"
}

run_job() { on lb1 sh -c "systemctl start etcd-$1.service || ! journalctl -o cat -n 60 -u etcd-$1.service"; }

# Signs Patroni's certificate again, as if it were 300 days old.
age_certificate() {
  local dates
  dates="-startdate $(date -ud '-300 days' +%y%m%d%H%M%SZ) -enddate $(date -ud '+65 days' +%y%m%d%H%M%SZ)"
  typed "cd pki/main; : >/tmp/index; cat >/tmp/ca.conf
    openssl x509 -x509toreq -copy_extensions copy -in access/pg/pg.crt -key access/pg/pg.key -out /tmp/request
    openssl ca -batch -notext -preserveDN -config /tmp/ca.conf -name old -md sha256 -rand_serial -outdir /tmp $dates \
      -cert client-ca.crt -keyfile client-ca.key -in /tmp/request -out access/pg/pg.crt" <<END
[old]
database = /tmp/index
serial = /tmp/serial
copy_extensions = copy
policy = any
[any]
organizationName = optional
organizationalUnitName = optional
END
}

# Without an alias, Debian's exim4 delivers root's mail to this mailbox.
mailed() { on lb1 grep -F -e "$1" /var/mail/mail; }

@test 'H14: npm and init.ts fill an empty directory' {
  typed "$(step 1)"
  run -0 typed "$(step 2)"
  for user in restic restic-pki; do
    grep -A 1 "of the user $user:" <<<"$output" | tail -n 1 |
      on lb2 sh -c "useradd -m -p '*' $user && mkdir ~$user/.ssh && cat >~$user/.ssh/authorized_keys"
  done
  # The one edit. The lab has its own release of etcd.
  typed "sed -i -f - hosts.yaml" <<END
s/BACKUP-SERVER/$(address lb2)/
s/\(nodes: .*\), $NET.13/\1/
s/^      version: .*/$(grep '^      version:' "$INVENTORY")\n$(grep '^      sha256:' "$INVENTORY")/
/^    etcd:/i\    install: { from: mirror, url: 'http://$NET.1:8000/etcd' }
END
}

@test 'H14: all.ts sets the cluster up before Patroni is installed, and says how to start it' {
  run -0 answered "$(step 3)"
  [[ $output == *'has no Unix account postgres'*'Run this before you start the client'* ]]
  [[ $(on etcd1 /opt/etcd/bin/etcdctls auth status) == *'Authentication Status: true'* ]]
  run -124 on lb2 timeout 2 bash -c ": </dev/tcp/$NET.11/2379"
  for user in restic restic-pki; do [ -n "$(on lb2 sh -c "ls ~$user/etcd/snapshots")" ]; done
  [ "$(on etcd1 stat -c '%U %a' /etc/patroni/etcd/pg.key)" = 'root 600' ]
}

@test 'H14: 20-jobs.ts starts three timers, its test message arrives, and status passes' {
  run -0 typed "$(step 4)"
  eventually 30 mailed 'Subject: Test message of the etcd jobs on'
  for job in renew defragment drift; do
    on lb1 systemctl is-active etcd-$job.timer
    [ "$(on lb1 systemctl show -p User --value etcd-$job.service)" = admin ]
  done
  typed "$(step 4) --dry-run"
  run -0 typed "$(step 5)"
  [[ $output == *'nothing urgent'* ]]
  run_job drift
}

@test 'H14: Patroni starts as the runs have advised' {
  install_patroni
  run -0 typed "$(step 3)"
  [[ $output == *'Patroni does not run on etcd1'*'pki/main/access/pg/patroni.yml'* ]]
  for number in 1 2; do
    typed 'cat pki/main/access/pg/patroni.yml' | on etcd$number install -o postgres -m 600 /dev/stdin /etc/patroni/patroni.yml
  done
  start_nodes
  typed "$(step 3)"
  run_job drift
  primary_is_undisturbed
}

@test 'H14: the nightly job renews a certificate that is due, and Patroni gets it' {
  age_certificate
  old=$(on etcd1 cat /etc/patroni/etcd/pg.crt)
  run_job renew
  for node in etcd1 etcd2; do
    run -0 on $node cat /etc/patroni/etcd/pg.crt
    [[ $output != "$old" && $output == "$(typed 'cat pki/main/access/pg/pg.crt')" ]]
    openssl x509 -checkend $((360 * 86400)) <<<"$output"
  done
  primary_is_undisturbed
  run_job drift
}

@test 'H14: the jobs also run in a clone' {
  typed 'mv hosts.yaml pki secrets backups ../clone; cd ../clone; npm ci --omit=dev; npx zx runbooks/20-jobs.ts --yes'
  on lb1 systemctl cat etcd-drift.service | grep -F /home/admin/clone/bin/zx.js
  run_job drift
}

@test 'H14: a broken member fails the nightly check, and the message names it' {
  run -1 mailed 'failed on'
  on etcd3 systemctl stop etcd
  run -1 run_job drift
  eventually 30 mailed 'Subject: etcd-drift.service failed on'
  mailed 'etcd3 does not answer'
}
