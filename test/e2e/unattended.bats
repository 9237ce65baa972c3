#!/usr/bin/env bats
# Runs the unchanged files of examples/ on an operator's machine with systemd. The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash

OPERATOR=lb2

setup_file() {
  lab_up e2e-unattended --lbs 2
  alter "/ $OPERATOR: /d; /^    etcd:\$/a\\      config: { quota-backend-bytes: 40000000 }"
  on $OPERATOR install /dev/stdin /usr/local/bin/node <"$(command -v node)"
  on $OPERATOR node --version || skip 'this Node.js needs libraries that a lab host lacks'

  for book in 01-install 02-unit 03-datadir; do runbook $book; done
  days_ago 300 runbook 05-pki
  # all.ts would renew the certificates.
  for book in 04-cluster 07-haproxy; do runbook $book; done

  # shellcheck disable=SC2046 # one word for each package
  copy "$ROOT" /opt/etcd-runbooks package.json bin lib runbooks examples \
    $(cd "$ROOT" && npm ls --omit=dev --all --parseable | grep -o 'node_modules/.*')
  copy "$ROOT/test/lab" /srv/etcd "keys/$LAB" "pki/$LAB"
  on $OPERATOR tee /srv/etcd/hosts.yaml hosts.yaml <"$INVENTORY"
  on $OPERATOR sh -ec 'ln -s /opt/etcd-runbooks /etcd-runbooks
    cp /opt/etcd-runbooks/examples/*.service /opt/etcd-runbooks/examples/*.timer /etc/systemd/system/
    echo DefaultTimerAccuracySec=1s >>/etc/systemd/system.conf'
}

teardown_file() { lab_down; }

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

# pipeline FILE: runs the commands of each job or step in the image's directories, and prints the exit codes
pipeline() {
  local script
  while read -r script; do
    on $OPERATOR sh -ec "PATH=/etcd-runbooks/bin:\$PATH; $script" </dev/null >&2 && printf '0 ' || printf '%s ' $?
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
    etcdctls compact --physical "$(etcdctls del --prefix /filler/ -w fields | sed -n "s/^.Revision. : //p")"' >/dev/null
  eventually 30 is_fragmented
}
is_fragmented() { etcdctls etcd1 put /commit yes && [[ $(runbook 14-maintenance --dry-run) == *'Defragment etcd'* ]]; }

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

@test "F14: a timer reports drift as a failed unit" {
  on lb1 sh -c 'echo "# by hand" >>/etc/haproxy/haproxy.cfg'
  run -10 fire etcd-drift 04:59:48
  [[ $output == *'-# by hand'* && $(on $OPERATOR systemctl --failed) == *etcd-drift.service* ]]
}

@test "F14: the commands of both pipelines report drift, and pass after the repair" {
  set_time 02:17:00
  [ "$(pipeline gitlab-ci.yml)" = '0 0 10 ' ]
  runbook all
  [ "$(pipeline github-actions.yml)" = '0 0 0 0 ' ]
}

@test "G7: a run does not reboot its own machine" {
  alter
  on $OPERATOR tee /srv/etcd/hosts.yaml <"$INVENTORY"
  run -5 on $OPERATOR sh -c "cd /etcd-runbooks; bin/zx runbooks/18-reboot.ts --hosts /srv/etcd/hosts.yaml --yes --limit $OPERATOR"
  [[ $output == *"Not rebooting $OPERATOR: this command runs on it"* ]]
}
