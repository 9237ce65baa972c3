#!/usr/bin/env bats
# Runs the jobs of 20-jobs, and the example pipelines, on an operator's machine with systemd. The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash

OPERATOR=lb2

setup_file() {
  lab_up e2e-unattended --members 4 --lbs 2
  SPARE=$(address etcd4)
  VIRTUAL=$(address lb1 | sed 's/[0-9]*$/100/')
  export SPARE VIRTUAL
  alter "/ $OPERATOR: /d; / etcd4: /d; /^    etcd:\$/a\\      config: { quota-backend-bytes: 40000000 }
    /^    loadBalancers:\$/i\\    pki: { leafDays: 365 }
    /^    loadBalancers:\$/i\\    virtualAddress: $VIRTUAL"
  on $OPERATOR sh -c 'apt-get -qq update && DEBIAN_FRONTEND=noninteractive apt-get -qq install -y libatomic1 >/dev/null'
  # As with nvm, only root's shell finds Node.js.
  on $OPERATOR install -D /dev/stdin /root/.nvm/bin/node <"$(command -v node)"
  # shellcheck disable=SC2016 # expands over there
  on $OPERATOR sed -i '1i PATH=/root/.nvm/bin:$PATH' /root/.bashrc
  on $OPERATOR node --version || skip 'this Node.js needs libraries that a lab host lacks'

  for book in 01-install 02-unit 03-datadir; do runbook $book; done
  days_ago 300 runbook 05-pki
  # all.ts would renew the certificates.
  for book in 04-cluster 07-haproxy; do runbook $book; done

  # The lab has no registry. So npm installs the tarball here, and the operator's npm only copies the result.
  "$ROOT/test/lab/install-package.sh" tarball "$BATS_FILE_TMPDIR/installed"
  copy "$BATS_FILE_TMPDIR" /opt installed
  on $OPERATOR install /dev/stdin /root/.nvm/bin/npm <<<$'#!/bin/sh\nexec cp -an /opt/installed/. .'
  on $OPERATOR install /dev/stdin /root/.nvm/bin/npx <<<$'#!/bin/sh\nexec node_modules/.bin/"$@"'
  copy "$ROOT/test/lab" /srv/etcd "pki/$LAB" "keys/$LAB"
  on $OPERATOR tee hosts.yaml /srv/etcd/hosts.yaml <"$INVENTORY"
  on $OPERATOR sh -ec "npm ci; cd /srv/etcd; npm ci
    echo DefaultTimerAccuracySec=1s >>/etc/systemd/system.conf
    ln -s git /usr/bin/git-upload-pack"
  # The lab has no package of git.
  on $OPERATOR install /dev/stdin /usr/bin/git <"$(command -v git)"
  # exim4 has only an init script, and the lab has masked the generator for those.
  on $OPERATOR rm /etc/systemd/system-generators/systemd-sysv-generator
  on $OPERATOR sh -c 'DEBIAN_FRONTEND=noninteractive apt-get -qq install -y bsd-mailx exim4 >/dev/null'
}

teardown_file() { lab_down; }

# operate NAME [FLAG…]: runs a runbook in the directory of the jobs
operate() { on $OPERATOR sh -ec "cd /srv/etcd; npx zx runbooks/$1.ts ${*:2}"; }

# Without an alias, Debian's exim4 delivers root's mail to this mailbox.
mailed() { on $OPERATOR grep -F -e "$1" /var/mail/mail; }

jobs_pass() {
  set_time 02:17:00
  for job in renew defragment drift; do
    on $OPERATOR sh -c "systemctl start etcd-$job || ! journalctl -o cat -n 40 -u etcd-$job" || return
  done
}

copy() { tar -c -C "$1" "${@:3}" | on $OPERATOR sh -c "mkdir -p $2 && tar -x -C $2"; } # FROM TO PATH…

# days_ago DAYS COMMAND…: sets back the clock of Node.js
days_ago() {
  echo "globalThis.Date = class extends Date {
    constructor(...given) { super(...(given.length ? given : [Date.now()])) }
    static now() { return super.now() - $1 * 864e5 }
  }" >"$BATS_FILE_TMPDIR/clock.cjs"
  NODE_OPTIONS="--require $BATS_FILE_TMPDIR/clock.cjs" "${@:2}"
}

# set_time HH:MM:SS: containers share one clock, so this changes the time zone of the operator's machine
set_time() {
  on $OPERATOR sh -ec "offset=\$(date -u -d @\$((\$(date -u -d $1 +%s) - \$(date +%s))) +%T)
    echo Zone localtime \$offset - LAB | zic -d /etc -
    systemctl daemon-reexec"
}

# fire NAME HH:MM:SS: lets the timer start its service from this time. Prints the journal, and returns the exit code
fire() {
  set_time "$2"
  on $OPERATOR systemctl enable --now "$1.timer"
  eventually 180 on $OPERATOR sh -c "systemctl show -p ExecMainCode $1 | grep -v =0"
  local code
  code=$(on $OPERATOR systemctl show -p ExecMainStatus --value "$1")
  on $OPERATOR sh -c "systemctl stop $1.timer; journalctl --sync; journalctl -o cat -u $1"
  return "$code"
}

# pipeline FILE: runs the commands of each job or step in a checkout of the team's repository, and prints the exit codes
pipeline() {
  local script
  while read -r script; do
    on $OPERATOR sh -ec "$script" </dev/null >&2 && printf '0 ' || printf '%s ' $?
  done < <(cd "$ROOT" && node -p "const file = require('yaml').parse(fs.readFileSync('examples/$1', 'utf8'))
    const jobs = file.stages?.map(name => [...file.default.before_script, ...file[name].script].join('\n'))
    const scripts = jobs ?? file.jobs.nightly.steps.flatMap(step => step.run ?? [])
    scripts.map(script => script.trim().replaceAll('\n', '; ')).join('\n')")
}

# lasts DAYS MEMBER: the certificate that the member presents
lasts() { openssl s_client -connect "$(address "$2"):2379" </dev/null 2>/dev/null | openssl x509 -checkend $(($1 * 86400)); }

fragment() {
  on etcd1 sh -ec 'PATH=/opt/etcd/bin:$PATH
    until curl -sS localhost:2381/metrics | awk "/^etcd_mvcc_db_total_size_in_bytes / { size = \$2 } END { exit size < 33e6 }"; do
      head -c 700000 /dev/zero | tr "\0" x | etcdctls put /filler/key
    done
    etcdctls compact --physical --command-timeout=2m "$(etcdctls del --prefix /filler/ -w fields | sed -n "s/^.Revision. : //p")"' >/dev/null
  eventually 30 is_fragmented
}
is_fragmented() { etcdctls etcd1 put /commit yes && [[ $(runbook 14-maintenance --dry-run) == *'Defragment etcd'* ]]; }

# set_jobs TEXT: sets the key `jobs` of the inventory
set_jobs() { on $OPERATOR sed -i -e "1i jobs: { $1 }" -e '/^jobs:/d' /srv/etcd/hosts.yaml; }
units() { on $OPERATOR sh -c 'find /etc/systemd/system /run/systemd/system /etc/etcd-job* -path "*etcd-*" -type f -exec sha256sum {} + | sort'; }
test_messages() { mailed 'Subject: Test message' | wc -l; }

@test "F14: 20-jobs replaces units that it has not written, but only with --adopt, and after its tests have passed" {
  on $OPERATOR sh -ec 'cd /etc/systemd/system; mkdir etcd-drift.service.d
    printf "[Service]\nExecStart=/bin/true\n" | tee etcd-job-failed@.service >etcd-drift.service.d/command.conf
    printf "[Service]\nEnvironment=OWN=1\n" >etcd-drift.service.d/own.conf'
  before=$(units)
  run -5 operate 20-jobs --yes
  [[ $output == *'The jobs would replace'*command.conf*--adopt* ]]
  [[ $(operate 20-jobs --remove) == *'These files stay'* ]]
  set_jobs 'command: exit 7'
  run -1 operate 20-jobs --adopt
  [[ $output == *'The test message was not sent'* ]]
  set_jobs 'mail: postmaster'
  on $OPERATOR sed -i 's/^/#/' "/srv/etcd/keys/$LAB/known_hosts"
  run -1 operate 20-jobs --adopt
  [[ $output == *'A job cannot run as root'*'host key is not known'* ]]
  on $OPERATOR sed -i 's/^#//' "/srv/etcd/keys/$LAB/known_hosts"
  run -10 operate 20-jobs --adopt --dry-run
  [ "$(units)" = "$before" ]

  operate 20-jobs --adopt
  before=$(units)
  [[ $before == *etcd-job-failed@.service.before* && $before == *own.conf* && $before == *command.conf.before* ]]
  on $OPERATOR test ! -e /etc/systemd/system/etcd-drift.service.d/command.conf
  eventually 20 mailed 'To: postmaster'
  [[ $(operate 20-jobs) == *'nothing to change'* ]]
  [ "$(units)" = "$before" ]
  [ "$(test_messages)" = 1 ]

  # The next tests start each timer at its time.
  on $OPERATOR sh -c 'systemctl disable --now etcd-renew.timer etcd-defragment.timer etcd-drift.timer; rm -f /var/lib/systemd/timers/stamp-etcd-*'
  run -10 operate 20-jobs --dry-run
}

@test "F14: a timer renews old certificates, and restarts no member" {
  before=$(pids)
  lasts 60 etcd1
  run ! lasts 70 etcd1
  run -0 fire etcd-renew 00:59:48
  for member in $MEMBERS; do lasts 360 "$member"; done
  unchanged 07-haproxy
  [ "$(pids)" = "$before" ]
}

@test "F14: a timer defragments, but only within its window" {
  runbook all
  fragment
  set_time 04:00:00
  run -1 on $OPERATOR systemctl start etcd-defragment
  on $OPERATOR systemctl reset-failed
  is_fragmented
  run -0 fire etcd-defragment 01:59:48
  [[ $output == *'Not defragmenting: it is 04:00'*'MB freed'* ]]
  unchanged 14-maintenance
}

@test "F14: a timer reports drift as a failed unit, and by mail" {
  on lb1 sh -c 'echo "# by hand" >>/etc/haproxy/haproxy.cfg'
  run -10 fire etcd-drift 05:46:48
  [[ $output == *'-# by hand'* && $(on $OPERATOR systemctl --failed) == *etcd-drift.service* ]]
  eventually 20 mailed '-# by hand'
  mailed 'Subject: etcd-drift.service failed on'
}

@test "F14: the commands of both pipelines report drift, and pass after the repair" {
  set_time 02:17:00
  [ "$(pipeline gitlab-ci.yml)" = '0 0 10 ' ]
  runbook all
  [ "$(pipeline github-actions.yml)" = '0 0 0 0 ' ]
}

@test "F14: a closed port at the virtual IP fails the nightly check, and the mail has the cause" {
  jobs_pass
  on lb1 sh -ec "apt-get -qq install -y nftables >/dev/null
    nft 'add table ip fault; add chain ip fault input { type filter hook input priority 0; }
      add rule ip fault input iifname != lo ip daddr $VIRTUAL tcp dport 2379 drop'"
  unchanged all --dry-run
  run ! on $OPERATOR systemctl start etcd-drift
  [ "$(pipeline gitlab-ci.yml)" = '0 0 1 ' ]
  on lb1 nft delete table ip fault
  eventually 20 mailed "Clients get no answer at the virtual IP, $VIRTUAL:2379"
}

# The timers stay active, but start no backup until `resume_backups`.
age_backups() {
  each sh -ec "printf '[Unit]\nConditionPathExists=/never\n' | install -D /dev/stdin /run/systemd/system/etcd-backup.service.d/off.conf
    systemctl daemon-reload
    find /var/backups/etcd -name '*.json' -exec sed -i 's/\"at\":\"[^T]*/\"at\":\"$(date -u -d '9 days ago' +%F)/' {} +"
}
resume_backups() { each sh -c 'rm -r /run/systemd/system/etcd-backup.service.d && systemctl daemon-reload'; }

@test "F14: stopped backups fail the nightly check, and the mail has the cause" {
  age_backups
  unchanged all --dry-run
  run ! on $OPERATOR systemctl start etcd-drift
  resume_backups
  eventually 20 mailed 'The newest good backup is from 9 days ago'
  mailed 08-backup.ts | grep -e --now
  operate 08-backup --now
  jobs_pass
}

@test "F14: a cluster that is restored after a long outage passes the nightly check" {
  age_backups
  each systemctl stop etcd
  resume_backups
  run ! on etcd1 systemctl start etcd-backup
  operate 09-restore --snapshot "$(on $OPERATOR sh -c 'ls /srv/etcd/backups/*/*.db | tail -n 1')" --confirm-cluster "$LAB"
  jobs_pass
}

@test "G7: a run does not reboot its own machine" {
  sed "/^      lb1: /a\\      $(grep -o "$OPERATOR: .*" "$BATS_FILE_TMPDIR/inventory")" "$INVENTORY" |
    on $OPERATOR tee /srv/etcd/with-operator.yaml
  run -5 operate 18-reboot --hosts with-operator.yaml --yes --limit $OPERATOR
  [[ $output == *"Not rebooting $OPERATOR: this command runs on it"* ]]
}

@test "F14: the jobs keep working after a new client and a replaced member" {
  on $OPERATOR sh -c 'echo "    access: { billing: /billing/ }" >>/srv/etcd/hosts.yaml'
  operate 13-client-access --yes
  fault kill etcd2
  on $OPERATOR sed -i "s/^      etcd2: .*/      etcd2: $SPARE/" /srv/etcd/hosts.yaml
  operate 11-members --yes
  jobs_pass
}

@test "F14: with the fetch, the jobs keep working after a colleague has added a client" {
  on lb1 useradd -m -p '*' store
  on lb1 install -D -m 644 /root/.ssh/authorized_keys /home/store/.ssh/authorized_keys
  local ssh_files="identityFile: keys/$LAB/id_ed25519, knownHostsFile: keys/$LAB/known_hosts" store=sftp:store@$(address lb1)
  on $OPERATOR sh -ec "cd /srv/etcd; umask 077; mkdir secrets; echo one >secrets/restic; echo two >secrets/pki
    command -v restic || { apt-get -qq update && apt-get -qq install -y restic >/dev/null; }
    echo '    backup: { elsewhere: { repository: $store:etcd, passwordFile: secrets/restic, $ssh_files,
      pki: { repository: $store:pki, passwordFile: secrets/pki } } }' >>hosts.yaml"
  operate all --yes
  set_jobs 'fetch: true'
  on $OPERATOR sh -ec 'git config --global user.name a; git config --global user.email a@example.com
    cp -a /srv/etcd /root/colleague; cd /root/colleague; printf "*\n!hosts.yaml\n" >.gitignore
    git init -q; git add -A; git commit -qm first; git clone -q --no-checkout . /root/clone
    mv /root/clone/.git /srv/etcd; cp .gitignore /srv/etcd; git -C /srv/etcd reset -q'
  operate 20-jobs
  on $OPERATOR sh -ec 'cd /root/colleague
    sed -i "s|access: {|& shop: /shop/,|" hosts.yaml; git commit -qam second
    npx zx runbooks/13-client-access.ts --yes'
  run ! operate all --dry-run
  jobs_pass
}

@test "F14: the message arrives although Node.js has moved" {
  on $OPERATOR mv /root/.nvm /root/moved
  run ! on $OPERATOR systemctl start etcd-renew
  on $OPERATOR mv /root/moved /root/.nvm
  eventually 20 mailed 'Subject: etcd-renew.service failed on'
}

@test "F14: another inventory neither replaces nor removes the jobs unasked, and their own inventory removes them" {
  before=$(units)
  run -2 on $OPERATOR npx etcd-runbooks 20-jobs
  [[ $output == *'This machine runs the jobs of /srv/etcd/hosts.yaml'* ]]
  on $OPERATOR npx etcd-runbooks 20-jobs --remove
  [ "$(units)" = "$before" ]
  operate 20-jobs --remove
  [ "$(units)" = "$(grep -F -e .before -e own.conf <<<"$before")" ]
  [ -z "$(on $OPERATOR systemctl list-timers --no-legend 'etcd-*')" ]
}
