#!/usr/bin/env bats
# Operations on a running cluster: new settings, power cuts, stopped members and backups.

bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash
load clients/writer.bash

setup_file() { cluster_up; }

teardown_file() {
  stop_writing
  lab_down
}

# When a member's last restart began and ended, in microseconds of the kernel that all hosts of a lab share.
restart_of() {
  on "$1" systemctl show etcd -p ActiveExitTimestampMonotonic,ActiveEnterTimestampMonotonic --value |
    sort -n | tr '\n' ' '
}

leader() { runbook status | awk '$4 == "leader" { print $1 }'; }

# pid_of HOST: prints etcd's PID
pid_of() { on "$1" systemctl show etcd -p MainPID --value; }

@test "a changed setting is shown by a dry run, which changes nothing" {
  setting 'config: { snapshot-count: 20000 }'
  before=$(pids)
  run -10 runbook 04-cluster --dry-run
  [[ $output == *'+snapshot-count: 20000'*'one at a time'* ]]
  [ "$(pids)" = "$before" ]
  run ! on etcd1 grep snapshot-count /etc/etcd/etcd.yaml
}

@test "a changed setting restarts one member at a time, the leader last" {
  last=$(leader)
  run -0 runbook 04-cluster --yes
  each grep 'snapshot-count: 20000' /etc/etcd/etcd.yaml
  all_serve
  restarts=$(for member in $MEMBERS; do echo "$(restart_of "$member") $member"; done | sort -n)
  awk '$1 < ended { exit 1 } { ended = $2 }' <<<"$restarts"
  [ "$(awk 'END { print $3 }' <<<"$restarts")" = "$last" ]
  unchanged all
}

# bats test_tags=thorough
@test "only a member whose settings differ is restarted" {
  before=$(pids)
  on etcd2 sed -i 's/snapshot-count: 20000/snapshot-count: 30000/' /etc/etcd/etcd.yaml
  old=$(pid_of etcd2)
  runbook 04-cluster --yes
  [ "$(pids | grep -v etcd2)" = "$(grep -v etcd2 <<<"$before")" ]
  [ "$(pid_of etcd2)" != "$old" ]
}

# bats test_tags=thorough
@test "a rolling restart raises the quota during a NOSPACE alarm" {
  setting 'config: { snapshot-count: 20000, quota-backend-bytes: 16777216 }'
  runbook 04-cluster --yes
  on etcd1 sh -c "head -c 900000 /dev/zero | tr '\\0' x >/tmp/value"
  run -1 on etcd1 sh -c 'for n in $(seq 40); do /opt/etcd/bin/etcdctls put /filled/$n </tmp/value || exit; done'
  [[ $(etcdctls etcd1 alarm list) == *NOSPACE* ]]
  setting 'config: { snapshot-count: 20000, quota-backend-bytes: 536870912 }'
  run -1 runbook 04-cluster --yes
  [[ $output == *'the NOSPACE alarm is still set'*'zx runbooks/14-maintenance.ts'* ]]
  each grep 'quota-backend-bytes: 536870912' /etc/etcd/etcd.yaml
  runbook 14-maintenance --yes
  etcdctls etcd1 del --prefix /filled/
  all_serve
  unchanged 04-cluster --yes
}

# overwrite BYTES: five keys of 900 kB, again and again, until each database has that size
overwrite() {
  on etcd1 sh -c "head -c 900000 /dev/zero | tr '\\0' x >/tmp/value
    size() { /opt/etcd/bin/etcdctls endpoint status -w fields | sed -n 's/^\"DBSize\" : //p' | sort -n | head -n 1; }
    n=0
    while [ \$(size) -lt $1 ]; do n=\$((n + 1)); /opt/etcd/bin/etcdctls put /filled/\$((n % 5)) </tmp/value || exit; done" >/dev/null
}

# bats test_tags=thorough
@test "F9: one command clears a NOSPACE alarm, and defragmentation does not interrupt clients" {
  setting 'config: { snapshot-count: 20000, quota-backend-bytes: 67108864 }'
  runbook 04-cluster --yes
  run -1 overwrite 99999999
  run -1 runbook status
  [[ $output == *'zx runbooks/14-maintenance.ts'* ]]
  run -0 runbook 14-maintenance --yes
  [[ $output == *'B freed, busy for'* ]]
  [ "$(etcdctls etcd1 put /again yes)" = OK ]
  unchanged 14-maintenance

  overwrite 55000000
  etcdctls etcd1 compact "$(etcdctls etcd1 endpoint status -w fields | awk '$1 == "\"Revision\"" { print $3; exit }')"
  start_writing
  run -0 runbook 14-maintenance --yes
  nothing_lost
  gap_within 1000
  for member in $MEMBERS; do
    [ "$(on "$member" stat -c %s "/var/lib/etcd/$member.etcd/member/snap/db")" -lt 30000000 ]
  done
  etcdctls etcd1 del --prefix /filled/
}

# bats test_tags=thorough
@test "a comment or the order of lines restarts nothing" {
  before=$(pids)
  on etcd3 sh -c 'cd /etc; for file in etcd/etcd.yaml systemd/system/etcd.service; do echo "# by hand" >>$file; done'
  run -0 runbook all --yes --json
  [[ ${lines[-1]} == *'"exit":0,"changed":'[1-9]* ]]
  [ "$(pids)" = "$before" ]
  run ! on etcd3 grep -r 'by hand' /etc/etcd/etcd.yaml /etc/systemd/system/etcd.service
  unchanged all
}

# bats test_tags=thorough
@test "a member rejoins automatically after a power cut" {
  etcdctls etcd1 put /before yes
  fault kill etcd2
  # If etcd2 was the leader, writes fail until the election ends.
  eventually 60 etcdctls etcd1 put /meanwhile yes
  fault start etcd2
  eventually 60 ctl etcd2 endpoint health
  [ "$(ctl etcd2 get /meanwhile --print-value-only)" = yes ]
  unchanged all
}

@test "while a member is stopped, clients of the load balancer keep working, and no other member restarts" {
  on etcd1 systemctl stop etcd
  for turn in 1 2 3 4 5 6 7 8 9; do
    [ "$(etcdctls etcd3 --endpoints=https://lb1:2379 put "/stopped/$turn" yes)" = OK ]
  done
  run -5 runbook 04-cluster --restart --limit etcd2 --yes
  [[ $output == *'Not restarting etcd2: etcd1 is down'* ]]
  # Starting a stopped member is always allowed.
  runbook all --yes
  all_serve
  [ "$(ctl etcd1 get /stopped/ --prefix --keys-only | grep -c stopped)" = 9 ]
}

# workers: HAProxy's processes that serve
workers() { on lb1 pgrep -u haproxy haproxy; }

# renewed WORKERS: a new worker has replaced these workers
renewed() { [ "$(workers | wc -l)" = 1 ] && ! grep -qxf <(workers) <<<"$1"; }

# A watch that stays open, as long as HAProxy lets it.
start_watch() {
  on etcd1 systemd-run -q --collect --unit watch /opt/etcd/bin/etcdctls --endpoints=https://lb1:2379 watch /never
  eventually 10 on lb1 sh -c "ss -Htn state established 'sport = :2379' | grep -q ."
}

@test "H7: HAProxy reloads in its sandbox, and the old worker exits although it has a client" {
  start_watch
  before=$(workers)
  on lb1 systemctl reload haproxy
  eventually 60 renewed "$before"
  on etcd1 systemctl stop watch
}

# bats test_tags=thorough
@test "H7: 07-haproxy ends the workers that started without a limit" {
  on lb1 sh -c 'sed -i /hard-stop-after/d /etc/haproxy/haproxy.cfg && systemctl restart haproxy'
  start_watch
  before=$(workers)
  run -0 runbook 07-haproxy
  [[ $output == *'Clients then reconnect'*'Move the clients of lb1'* ]]
  renewed "$before"
  on etcd1 systemctl stop watch
  unchanged 07-haproxy
}

# bats test_tags=thorough
@test "an HAProxy that its package started loads the managed configuration" {
  on lb1 sh -c 'apt-get -qq purge -y haproxy && rm -rf /etc/haproxy /etc/systemd/system/haproxy.service.d &&
    systemctl daemon-reload && apt-get -qq install -y haproxy' >/dev/null 2>&1
  run -0 on lb1 systemctl is-active haproxy
  packaged=$(on lb1 cat /etc/haproxy/haproxy.cfg)
  on lb1 systemd-run -q --unit taken systemd-socket-activate -l 2379 /bin/cat
  runbook 05-pki --yes
  run -1 runbook 07-haproxy --yes
  on lb1 systemctl stop taken
  [[ $output == *'lb1 is rolled back and healthy'* ]]
  [ "$(on lb1 cat /etc/haproxy/haproxy.cfg)" = "$packaged" ]
  run -0 runbook all --yes
  [ "$(etcdctls etcd1 --endpoints=https://lb1:2379 put /packaged yes)" = OK ]
  unchanged all
}

@test "E3: the timer is enabled, and its service saves a verified snapshot" {
  each sh -c 'systemctl is-enabled etcd-backup.timer && systemctl is-active etcd-backup.timer'
  [[ $(on etcd2 systemctl list-timers etcd-backup.timer) == *etcd-backup.service* ]]
  on etcd2 systemctl start etcd-backup.service
  run -0 on etcd2 sh -c 'cat /var/backups/etcd/*/*-etcd2-*.json'
  [[ $output == *'"member":"etcd2"'*'"restored":true'* ]]
}

@test "E3: a snapshot fetched now and restored by hand has the keys the cluster had" {
  run -0 runbook 08-backup --now
  snapshot=$(grep -oE '/[^ ]+\.db$' <<<"$output")
  manifest=$(cat "${snapshot%.db}.json")
  etcdctls etcd1 put /afterwards yes
  [ "$(field sha256)" = "$(head -c -32 "$snapshot" | sha256sum | cut -d ' ' -f 1)" ]
  [ "$(field cluster)" = "$LAB" ]
  [ "$(stat -c '%a %s' "$snapshot")" = "600 $(field size)" ]
  cluster=$(etcdctls etcd1 member list -w json | grep -oE '"cluster_id":[0-9]+')
  [ "$(field clusterId)" = "$(printf %x "${cluster#*:}")" ]

  on etcd3 sh -c 'mkdir /root/scratch && cat >/root/scratch/snapshot.db' <"$snapshot"
  run -0 on etcd3 sh -c "$RESTORE_AND_READ"
  [ "$output" = "$(etcdctls etcd1 get '' --from-key --rev "$(field revision)")" ]
  [[ $output == *'/stopped/9'* && $output != *'/afterwards'* ]]
}

field() { sed -E "s/.*\"$1\":\"?([^,\"}]*).*/\1/" <<<"$manifest"; } # NAME: of the manifest

# Restore by hand, start a separate etcd on loopback, and read all keys. The snapshot has authentication, so the admin needs TLS.
RESTORE_AND_READ='set -e
cd /root/scratch
PATH=$PATH:/opt/etcd/bin peer=http://127.0.0.1:33380 client=https://127.0.0.1:33379 ssl=/etc/etcd/ssl
etcdutl snapshot restore snapshot.db --data-dir data --name scratch --initial-cluster "scratch=$peer" \
  --initial-advertise-peer-urls "$peer" >log 2>&1
timeout 60 etcd --name scratch --data-dir data --listen-peer-urls "$peer" --listen-client-urls "$client" \
  --advertise-client-urls "$client" --client-cert-auth --trusted-ca-file $ssl/client-ca.crt \
  --cert-file $ssl/server/tls.crt --key-file $ssl/server/tls.key >>log 2>&1 &
for try in 1 2 3 4 5 6 7 8 9 10; do
  etcdctls --endpoints "$client" endpoint health >>log 2>&1 && break
  sleep 1
done
etcdctls --endpoints "$client" get "" --from-key
kill $!'

# given CERTIFICATES KEYS: sets the CAs in the inventory
given() {
  local ca=()
  for kind in client peer; do
    ca+=("${kind}Ca: { certificate: $PWD/$kind-$1.crt, key: $PWD/$kind-$2.key }")
  done
  alter "/^    install:\$/i\\    pki: { ${ca[0]}, ${ca[1]} }"
}

# let_in FOLDER: every member accepts the client and peer certificates in this folder on etcd1. `refused` checks the
# opposite: curl fails during the handshake (35) or after it (55, 56).
let_in() { on etcd1 sh -c "$ASK_ALL" ask "$1" 0 "$(address etcd1)" "$(address etcd2)" "$(address etcd3)"; }
refused() { on etcd1 sh -c "$ASK_ALL" ask "$1" '[35][56]' "$(address etcd1)" "$(address etcd2)" "$(address etcd3)"; }
# shellcheck disable=SC2016 # expands over there
ASK_ALL='folder=$1 wanted=$2
shift 2
for address; do
  for way in client:2379/health peer:2380/version; do
    kind=${way%%:*} code=0
    curl -sS --http1.1 --cacert "/etc/etcd/ssl/$kind-ca.crt" --cert "$folder/$kind/tls.crt" --key "$folder/$kind/tls.key" \
      "https://$address:${way#*:}" || code=$?
    case $code in $wanted) ;; *) exit 1 ;; esac
  done
done'

# bats test_tags=thorough
@test "replacing both CAs under load resumes after a kill, and old certificates are then rejected" {
  cd "$BATS_TEST_TMPDIR"
  for kind in client peer; do
    cp "$ROOT/test/lab/pki/$LAB/$kind-ca.key" $kind-old.key
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 3650 -subj "/CN=etcd $kind CA 2" \
      -addext keyUsage=critical,keyCertSign,cRLSign -keyout $kind-new.key -out $kind-new.crt
    cat "$ROOT/test/lab/pki/$LAB/$kind-ca.crt" $kind-new.crt >$kind-both.crt
  done
  on etcd1 cp -aL /etc/etcd/ssl /root/old
  given new new
  run -5 runbook all --yes
  [[ $(tr -s '\n ' ' ' <<<"$output") == *'make every client trust both. Then append /etc/etcd/ssl/client-ca.crt of etcd1 to'* ]]

  given both old
  start_writing
  given both new
  begin all --yes
  eventually 60 happened "$CHANGED"
  kill_run
  runbook all --yes --wait 2m
  let_in /root/old
  let_in /etc/etcd/ssl
  nothing_lost
  gap_within 1000

  given new new
  start_writing # by clients with certificates of the new CA
  runbook all --yes
  nothing_lost
  gap_within 1000
  let_in /etc/etcd/ssl
  refused /root/old
  unchanged all
}
