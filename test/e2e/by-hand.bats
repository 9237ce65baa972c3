#!/usr/bin/env bats
# A newcomer builds a cluster from the headers of the scripts, and the files on their pages. The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash

OWN_SETTINGS='max-request-bytes: 4194304
snapshot-count: 5000
auto-compaction-mode: periodic
auto-compaction-retention: 72h
# discovery-password: hunter2'

setup_file() {
  lab_up e2e-by-hand
  VERSION=$(awk '$1 == "version:" { print $2 }' "$INVENTORY")
  export VERSION NET=$(address etcd1 | cut -d. -f1-3) MADE=$BATS_FILE_TMPDIR/made
  mkdir "$MADE"
}

teardown_file() { lab_down; }

# adapted HOST: turns the example of etcd1 into that of HOST in this lab. Lists of all members keep their order.
adapted() {
  local own="/10.0.0.12/!{ s/etcd1/$1/g; s/10\.0\.0\.11/$(address "$1")/g; }"
  [ "$1" != lb1 ] || own=
  sed -E "/Managed by etcd-runbooks/d; $own
    s/10\.0\.0\.21/$(address lb1)/g; s/10\.0\.0\./$NET./g; s/demo/$LAB/g; s|/3\.[0-9]+\.[0-9]+/|/$VERSION/|"
}

# header SCRIPT PATTERN: prints the indented lines after the line that starts with PATTERN
header() {
  awk -v start="^// $2" 'inside && !/^\/\/   / { exit } inside { print substr($0, 6) } $0 ~ start { inside = 1 }' "$ROOT/runbooks/$1.ts" | grep .
}

# quoted SCRIPT PATTERN: prints the header's first command in backticks that starts with PATTERN
quoted() { sed '/^$/q' "$ROOT/runbooks/$1.ts" | grep -o "\`$2[^\`]*\`" | head -n 1 | tr -d '`' | grep .; }

# copy PAGE PATH HOST [MODE]: writes the file that the page shows
copy() {
  awk -v title="### $2" '$0 == title { found = 1 } found && /^```/ { if (code++) exit; next } code' "$ROOT/docs/runbooks/$1.md" |
    adapted "$3" | on "$3" install -D -m "${4-644}" /dev/stdin "$2"
}

put() { on "$2" install -D -o "${4-root}" -m "${5-644}" /dev/stdin "$3" <"$MADE/$1"; } # FILE HOST PATH [OWNER MODE]
through_lb1() { etcdctls etcd1 --endpoints "https://$(address lb1):2379" "$@"; }
# $output names each setting that the inventory lacks, and no value.
names_own_settings() {
  [[ $output == *max-request-bytes*snapshot-count*auto-compaction-retention* && $output != *4194304* && $output != *hunter2* ]]
}
cluster_id() { etcdctls etcd1 member list -w fields | grep ClusterID; }

@test "H8: the commands and files of the headers give a cluster with TLS and a load balancer" {
  openssl=$(header 05-pki 'By hand')
  (cd "$MADE" && bash -ec "$(adapted lb1 <<<"$openssl"; for member in etcd2 etcd3; do grep 'issue etcd1' <<<"$openssl" | adapted $member; done)")
  url=$(awk '$1 == "url:" { print $2 }' "$INVENTORY")/v$VERSION/etcd-v$VERSION-linux-amd64.tar.gz
  for member in $MEMBERS; do
    on "$member" sh -ec "mkdir -p /opt/etcd/$VERSION /opt/etcd/bin /etc/etcd
      curl -fsS $url | tar -xz --no-same-owner --strip-components 1 -C /opt/etcd/$VERSION
      for name in etcd etcdctl etcdutl; do ln -s /opt/etcd/$VERSION/\$name /opt/etcd/bin; done
      useradd --system --no-create-home --shell /usr/sbin/nologin etcd"
    copy 02-unit /etc/systemd/system/etcd.service "$member"
    on "$member" sh -ec "$(quoted 02-unit 'systemctl daemon'); $(quoted 02-unit 'systemctl enable')"
    on "$member" sh -ec "$(header 03-datadir 'By hand' | adapted "$member")"
    for ca in client peer; do put $ca-ca.crt "$member" /etc/etcd/ssl/$ca-ca.crt; done
    for pair in server:server:etcd peer:peer:etcd admin:client:root; do
      IFS=: read -r name directory owner <<<"$pair"
      put "$member-$name.crt" "$member" "/etc/etcd/ssl/$directory/tls.crt"
      put "$member-$name.key" "$member" "/etc/etcd/ssl/$directory/tls.key" "$owner" 600
    done
    { header 04-cluster 'The core' && header 06-tls 'The core' && echo "$OWN_SETTINGS"; } | adapted "$member" |
      on "$member" install -m 640 -g etcd /dev/stdin /etc/etcd/etcd.yaml
    copy 06-tls /opt/etcd/bin/etcdctls "$member" 755
    on "$member" sh -ec "$(quoted 04-cluster touch | adapted "$member"); $(quoted 04-cluster 'systemctl start')"
  done
  eventually 60 all_serve
  on etcd1 sh -ec "PATH=/opt/etcd/bin:\$PATH; $(header 04-cluster 'By hand' | grep -E '^ +etcdctls (user|auth) ')"
  each sh -c 'rm /var/lib/etcd/*.bootstrapping'

  on lb1 sh -c 'command -v haproxy || { apt-get -qq update && apt-get -qq install -y haproxy; }'
  cat "$MADE"/lb1-check.{crt,key} >"$MADE/check.pem"
  put check.pem lb1 /etc/haproxy/etcd/check/tls.pem root 600
  put client-ca.crt lb1 /etc/haproxy/etcd/client-ca.crt
  copy 07-haproxy /etc/haproxy/haproxy.cfg lb1
  on lb1 sh -ec "$(quoted 07-haproxy 'haproxy -c'); $(quoted 07-haproxy 'systemctl restart')"
  eventually 30 through_lb1 put /hello world
  load_balancer_has_no_access
  on etcd1 sh -ec "cd /etc/etcd/ssl; $(header 04-cluster 'By hand' | grep '^ *curl ' | adapted etcd1)" | grep '"health":"true"'
  ask_lb1() { on etcd1 sh -ec "cd /etc/etcd/ssl; $(quoted 07-haproxy 'curl' | adapted lb1)"; }
  ask_lb1 | grep '"health":"true"'
  on lb1 systemctl stop haproxy
  run ! ask_lb1
  on lb1 systemctl start haproxy
  eventually 30 ask_lb1
}

@test "H8: the refusals lead to the steps for a takeover" {
  leads_there() { [[ $(tr -s ' \n' ' ' <<<"$output") == *"$1"*'runbooks/README.md, “Take over a cluster'* ]]; }
  run -5 runbook all --dry-run
  leads_there 'did not set up etcd.service'
  each sh -ec "$(grep '# on each member$' "$ROOT/runbooks/README.md")"
  run -5 runbook 00-preflight
  leads_there 'is taken by haproxy'
  on lb1 sh -ec "$(grep '# on each load balancer$' "$ROOT/runbooks/README.md")"
  run -5 runbook all --dry-run
  leads_there 'already trusts a client CA'
}

@test "H8: the scripts take the cluster over, with its data and its CAs" {
  id=$(cluster_id)
  copy_cas=$(grep -F DIRECTORY/pki "$ROOT/runbooks/README.md" | sed "s/NAME/$LAB/g; s|DIRECTORY|$ROOT/test/lab|g")
  (cd "$MADE" && eval "$copy_cas")
  run ! eval "cd $MADE && $copy_cas" # it would replace the CAs of another cluster
  run -5 runbook all --dry-run
  [[ $output == *'add --adopt'* ]]
  run -10 runbook all --adopt --dry-run
  [[ $output != *[Rr]efus* ]]
  names_own_settings
  run -0 runbook all --adopt --yes
  [[ $output != *'unusable settings'* ]] # each member gets its file with its own restart
  names_own_settings
  unchanged all
  run -0 runbook status
  [[ $output == *Healthy* ]]
  [ "$(cluster_id)" = "$id" ]
  [ "$(through_lb1 get /hello --print-value-only)" = world ]
  for ca in client peer; do on etcd2 cat /etc/etcd/ssl/$ca-ca.crt | cmp - "$MADE/$ca-ca.crt"; done
}

@test "H8: the last step leaves no key from before on the hosts" {
  has_old_key() { cat "$MADE"/*.key | grep -v -e ----- | grep '.\{64\}' | on "$1" grep -rlFf - /etc; }
  has_old_key etcd1
  for host in $MEMBERS lb1; do
    on "$host" sh -ec "$(grep -o 'rm -rf [^`]*' "$ROOT/runbooks/README.md")"
    run -1 has_old_key "$host"
  done
  on lb1 test -s /etc/haproxy/haproxy.cfg.by-hand
}

@test "H8: its certificates renew, and those from before still work" {
  before=$(on etcd1 cat /etc/etcd/ssl/server/tls.crt)
  runbook 12-rotate-certificates --yes
  [ "$(on etcd1 cat /etc/etcd/ssl/server/tls.crt)" != "$before" ]
  for file in client-ca.crt etcd1-admin.{crt,key}; do put "$file" etcd1 "/root/$file" root 600; done
  [ "$(through_lb1 --cacert=/root/client-ca.crt --cert=/root/etcd1-admin.crt --key=/root/etcd1-admin.key get /hello --print-value-only)" = world ]
}
