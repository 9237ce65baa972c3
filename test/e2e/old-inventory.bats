#!/usr/bin/env bats
# Clone a operates the cluster. Clone b has an inventory from before an operation, and the same pki/. The tests build on
# one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash

setup_file() {
  lab_up e2e-old-inventory --members 4 --etcd 3.4.23
  export TEAM=$BATS_FILE_TMPDIR GIT_{AUTHOR,COMMITTER}_{NAME,EMAIL}=operator PATH=$ROOT/bin:$PATH
  git init -q -b main "$TEAM/a"
  cd "$TEAM/a" || return
  sed "/^      etcd[234]:/d; /loadBalancers:/,+1d; s|File: keys/|File: $ROOT/test/lab/keys/|" "$INVENTORY" >hosts.yaml
  edit '/^    etcd:$/a\      walBase: /srv/wal'
  as a all --yes
  ctl etcd1 put /first yes
  commit start
  git clone -q . ../b
  ln -s ../a/pki ../b/pki
}

teardown_file() { lab_down; }

# as CLONE RUNBOOK [FLAG…]
as() { (cd "$TEAM/$1" && zx "runbooks/$2.ts" "${@:3}" </dev/null); }
edit() { sed -i "$1" "$TEAM/a/hosts.yaml"; }
add() { edit "/^    members:\$/a\\      $1: $(address "$1")"; }
commit() { git -C "$TEAM/a" add hosts.yaml && git -C "$TEAM/a" commit -qm "$1" && git -C "$TEAM/a" tag "$1"; }

# back_to TAG: gives clone b that inventory, and changes to its folder
back_to() { cd "$TEAM/b" && git fetch -q --tags && git reset -q --hard "$1"; }

# files HOST…: prints the checksums of the settings, certificates and programs
files() {
  local host
  for host; do on "$host" sh -c 'find /etc/etcd /etc/haproxy /etc/systemd/system /opt/etcd -type f -size -2048 -exec cksum {} + | sort'; done 2>/dev/null
}

# refuses PATTERN COMMAND…: clone b refuses each runbook, with its options, and prints this pattern
refuses() {
  local words
  for words in "${@:2}"; do
    # shellcheck disable=SC2086 # a runbook with its options
    run -5 as b $words
    # shellcheck disable=SC2053 # a pattern
    [[ $(xargs -d '\n' <<<"$output" | tr -s ' ') == $1 ]]
  done
}

restore() { echo "09-restore --snapshot latest --confirm-cluster $LAB"; }

@test '10-upgrade does not set up a load balancer in passing' {
  edit "/^    ssh:\$/i\\    loadBalancers: { lb1: $(address lb1) }"
  run -5 as a 10-upgrade --yes
  [[ $output == *'would also set up HAProxy on lb1'* ]]
  run ! on lb1 systemctl is-active haproxy
  as a all --yes
  commit one-member
}

@test 'H2: an inventory from before the cluster grew starts no second cluster' {
  add etcd2 && add etcd3
  as a 11-members --yes --confirm-cluster "$LAB" --allow-downtime
  as a 08-backup --now
  commit three-members
  back_to one-member
  before=$(pids && files etcd1 lb1)
  refuses '*that the inventory does not list*git pull*' "$(restore)" '07-haproxy --yes' 'all --yes'
  [ "$(pids && files etcd1 lb1)" = "$before" ]
}

@test 'H2: that inventory is also refused while its only member is stopped' {
  back_to one-member
  on etcd1 systemctl stop etcd
  refuses '*that the inventory does not list*git pull*' "$(restore)" "09-restore --from-survivor --confirm-cluster $LAB"
  follow 'git pull'
  as b 04-cluster --yes
  all_serve
}

@test '10-upgrade, 11-members and 15-monitoring apply no unrelated setting' {
  edit '/^    etcd:$/a\      config: { snapshot-count: 5000 }'
  before=$(pids)
  for name in 11-members 15-monitoring; do
    run -5 as a $name --yes
    [[ $output == *'would also restart the members for snapshot-count'* ]]
  done
  edit 's/config: { snapshot-count: 5000 }/clientPort: 2479/'
  for name in 10-upgrade 11-members; do
    run -5 as a $name --yes
    [[ $output == *'etcd.clientPort: 2379 on'* ]]
  done
  edit /clientPort/d
  as a 11-members --yes
  [ "$(pids)" = "$before" ]
}

@test 'a member whose WAL disk is not mounted is not replaced' {
  on etcd3 sh -c 'systemctl stop etcd && mv /srv/wal /srv/disk && mkdir /srv/wal &&
    echo "/srv/disk /srv/wal none bind,noauto 0 0" >>/etc/fstab'
  before=$(ctl etcd1 member list)
  run -1 as a status
  [[ $output != *09-restore* ]]
  for name in 04-cluster 18-reboot 11-members; do
    run -5 as a $name --yes
    [[ $output == *'is not mounted on etcd3'* ]]
  done
  [ -z "$(on etcd3 ls -A /srv/wal)" ]
  cd "$TEAM/a"
  follow 'ssh .* mount '
  as a 04-cluster --yes
  all_serve
  [ "$(ctl etcd1 member list)" = "$before" ]
}

@test 'H2: a machine that left gets no certificate, no restore and no clients' {
  edit '/^      etcd1:/d' && add etcd4
  as a 11-members --yes --confirm-cluster "$LAB"
  commit replaced
  ctl etcd4 put /second yes
  before=$(files etcd1 lb1)
  for tag in one-member three-members; do
    back_to $tag
    run ! as b status
    [[ $output != *09-restore* ]]
    refuses '*etcd1 left the cluster*git pull*' 'all --yes' '05-pki' '07-haproxy --yes' "$(restore)" "$(restore) --set-up"
    run ! as b 11-members --yes
    [[ $output == *'left the cluster'* || $output == *--confirm-cluster* ]]
  done
  [ "$(files etcd1 lb1)" = "$before" ]
  run ! on etcd1 systemctl is-active etcd
  run -5 as b all --yes
  follow 'git pull'
  as b status
}

@test 'H2: without the marker file, the load balancer still reveals the new members' {
  back_to one-member
  run -5 as b all --yes
  follow 'ssh .* rm '
  refuses '*that the inventory does not list*git pull*' 'all --yes' "$(restore) --set-up"
}

@test 'H2: an inventory from before an upgrade puts no older version on stopped members' {
  # shellcheck disable=SC2034 # for each and all_serve
  MEMBERS='etcd2 etcd3 etcd4'
  lab up --name "$LAB" --etcd 3.5.16
  edit "s/^      version: .*/      version: 3.5.16/; s/^      sha256: .*/$(grep sha256: "$INVENTORY")/"
  as a 10-upgrade --yes
  commit upgraded
  back_to replaced
  before=$(files etcd2 etcd3 etcd4)

  on etcd2 systemctl stop etcd
  refuses '*set etcd.version to 3.5.16*' 02-unit 08-backup
  run -0 as b 08-backup --now --limit etcd3
  each systemctl stop etcd
  run ! as b status
  refuses '*has the data of etcd 3.5.16*set etcd.version to 3.5.16*' '04-cluster --yes' 'all --yes' 01-install '10-upgrade --yes'
  [ "$(files etcd2 etcd3 etcd4)" = "$before" ]

  git pull -q
  as b 04-cluster --yes
  all_serve
  [ "$(ctl etcd2 get / --prefix --keys-only | xargs)" = '/first /second' ]
}
