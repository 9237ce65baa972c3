#!/usr/bin/env bats
# The runs deliver the files of a plain service to two other machines and to a member. The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load clients/plain-client.bash
load clients/shop.bash
load pki/shorten.bash

setup_file() {
  lab_up_with_sudo e2e-deliver --members 4 --lbs 2
  export MEMBERS_PASSWORD=$SUDO_PASSWORD
  unset SUDO_PASSWORD
  echo '    firewall: { tool: nftables, clients: [] }' >>"$INVENTORY"
  start_shop
}
teardown_file() { lab_down; }

teardown() {
  sed -i 's/user: admin/user: root/' "$INVENTORY"
  remove_hooks
}

nightly_job() { runbook 20-jobs --run renew </dev/null; }

@test 'a dry run shows the files and restarts of each node, and changes nothing' {
  client
  before=$(states)
  run -10 runbook 13-client-access --dry-run
  [[ $output == *"Deliver the files of shop to $(address lb1)"*"$FILES/shop.key"*shop.service*'Deliver the files of shop to etcd1'* ]]
  [ "$(states)" = "$before" ]
  [ ! -e "$FOLDER" ]
}

@test 'all.ts opens only the client port for the nodes' {
  run ! on lb1 timeout 3 bash -c ": <>/dev/tcp/$(address etcd2)/2379"
  run -5 runbook all --yes --confirm-cluster "$LAB"
  [[ $output == *13-client-access.ts* ]]
  on lb1 timeout 3 bash -c ": <>/dev/tcp/$(address etcd2)/2379"
  run ! on lb1 timeout 3 bash -c ": <>/dev/tcp/$(address etcd2)/2380"
}

@test 'each node gets only its own folder, authentication needs no confirmation, and a second run changes nothing' {
  sed -i 's,access: {,& other: /other/\,,' "$INVENTORY"
  run -0 runbook 13-client-access --yes
  [[ $(ctl etcd2 auth status) == *true* ]]
  all_work
  [ "$(on lb1 sh -c "cd $FILES && stat -c '%n %U %a' *" | xargs)" = 'ca.crt root 644 etcdctl.env root 644 shop.crt root 644 shop.key shop 600' ]
  [ "$(on lb1 sh -c 'grep -rlsx -e "-*BEGIN.* PRIVATE KEY-*" /etc /root /run /tmp /var/lib /var/tmp | grep -v ^/etc/ssh/' | xargs)" = "$FILES/shop.key /run/shop/etcd/shop.key" ]
  before=$(states)
  unchanged all
  [ "$(states)" = "$before" ]
  client
  runbook 13-client-access --yes --confirm-cluster "$LAB"
}

@test 'the nightly job delivers a due renewal without a confirmation' {
  due
  watch_gaps
  run -0 nightly_job
  kept_writing "${NODES[@]}"
  [[ $output != *handed-out* ]]
  openssl x509 -checkend 1900000 -in "$FOLDER/shop.crt"
  all_work
  run -0 runbook status
  [[ $output != *shop* ]]
}

@test 'new CAs reach each node before the old CA is removed' {
  with_password
  run -0 runbook 13-client-access --yes
  old=$(<"$FOLDER/ca.crt")
  watch_gaps
  run -0 runbook 12-rotate-certificates --ca --yes
  all_work
  run -0 runbook 12-rotate-certificates --finish --yes
  kept_writing "${NODES[@]}"
  [[ $(<"$FOLDER/ca.crt") != *"$old"* ]]
  all_work
}

@test 'a node that fails is rolled back, the later nodes stay, and the same command resumes' {
  local -A cause=([check]=differ [start]='shop.service does not stay up')
  for failing in check start; do
    on lb2 cp $FILES/shop.crt /etc/shop/pinned
    cp "$FOLDER/shop.crt" "$BATS_TEST_TMPDIR/old.crt"
    hook lb2 $failing "cmp /etc/shop/pinned $FILES/shop.crt"
    before=$(state_of etcd1)
    due
    run -1 runbook 05-pki
    [[ $output == *"${cause[$failing]}"*"$(address lb2) is rolled back"*'etcd1 unchanged'* ]]
    works lb1
    has_certificate lb2 "$BATS_TEST_TMPDIR/old.crt"
    on lb2 test -e /run/shop/works
    [ "$(state_of etcd1)" = "$before" ]

    hook lb2 $failing ''
    before=$(state_of lb1)
    run -0 nightly_job
    all_work
    [ "$(state_of lb1)" = "$before" ]
  done
}

@test 'a rollback also restarts the client if one of the files was new' {
  on lb2 rm $FILES/etcdctl.env
  # Without that file, the check would fail for five minutes after the rollback.
  with_password 's/, check:.*/ }/'
  hook lb2 start "! test -e $FILES/etcdctl.env"
  run -1 runbook 13-client-access
  on lb2 sh -c 'cd /run/shop/etcd && ! test -e etcdctl.env'
  with_password
  hook lb2 start ''
  run -0 runbook 13-client-access
  all_work
}

@test 'after a kill at each step of a delivery, the same command resumes' {
  for stage in $(KILL_AT=${KILL_AT:-all} kill_at folder start check next-node power); do
    echo "KILL_AT=$stage"
    on lb2 rm -f /root/reached
    case $stage in
      start) hook lb2 start 'touch /root/reached; while [ -s /etc/shop/start ]; do sleep 0.2; done' ;;
      check | power) with_new_certificate lb2 check 'touch /root/reached; false' ;;
    esac
    due
    begin 05-pki
    case $stage in
      folder) eventually 300 openssl x509 -checkend 1900000 -in "$FOLDER/shop.crt" ;;
      next-node) eventually 300 happened "$CHANGED.*Deliver the files" ;;
      *) eventually 300 on lb2 test -e /root/reached ;;
    esac
    kill_run
    [ $stage != power ] || fault restart lb2
    on lb2 truncate -s 0 /etc/shop/{start,check}
    run ! has_certificate etcd1
    run -0 runbook 05-pki --wait 5m
    all_work
  done
}

@test 'status reports outdated files and an outdated process, and a run repairs both' {
  on lb1 chmod 644 $FILES/shop.key
  on lb2 touch $FILES/shop.crt
  on etcd1 rm $FILES/ca.crt
  run -1 runbook status
  [[ $output == *"$(address lb1) is out of date"*shop.key*"$(address lb2) is out of date"*shop.service*'etcd1 is out of date'*ca.crt* ]]
  run -0 runbook 13-client-access
  all_work
  run -0 runbook status
}

@test 'a second clone changes nothing, and an old clone does not undo its renewal' {
  clone=$BATS_TEST_TMPDIR/clone
  mkdir -p "$clone/pki"
  sed "s, keys/, $ROOT/test/lab/keys/," "$INVENTORY" >"$clone/hosts.yaml"
  cp -a "$ROOT/test/lab/pki/$LAB" "$clone/pki"
  INVENTORY=$clone/hosts.yaml unchanged all
  due
  run -0 runbook 05-pki
  before=$(states)
  for name in 05-pki 13-client-access 04-cluster 14-maintenance; do
    INVENTORY=$clone/hosts.yaml run runbook $name --yes
    echo "$output"
    [ "$(states)" = "$before" ]
  done
}

@test "a node never gets the members' sudo password" {
  sed -i 's/user: root/user: admin/' "$INVENTORY"
  due
  # The nodes would accept it.
  SUDO_PASSWORD=$MEMBERS_PASSWORD run ! runbook 05-pki
  [[ $output == *"root on $(address lb1)"*'no line 2'* ]]
  works etcd1
  run ! has_certificate lb1

  for node in lb1 lb2; do on $node chpasswd <<<'admin:of the nodes'; done
  SUDO_PASSWORD=$MEMBERS_PASSWORD$'\nof the nodes' run -0 runbook 05-pki
  all_work
}

@test 'a file with another use is replaced only with --adopt, and the CA of another program never' {
  on lb1 sh -ec 'mkdir /etc/shop/tls; cd /etc/shop/tls
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=web -keyout shop.key -out shop.crt; cp shop.crt ca.crt'
  before=$(on lb1 sha256sum /etc/shop/tls/{ca.crt,shop.crt,shop.key})
  with_password 's,/etc/shop/etcd,/etc/shop/tls,'
  run -5 runbook 13-client-access --yes --adopt
  [[ $output == *'/etc/shop/tls/ca.crt has a CA that this cluster has never used'* ]]
  on lb1 sha256sum -c <<<"$before"

  on lb1 rm /etc/shop/tls/ca.crt
  run -5 runbook 13-client-access --yes
  [[ $output == *shop.crt*--adopt* ]]
  tail -n 2 <<<"$before" | on lb1 sha256sum -c
  run -0 runbook 13-client-access --yes --adopt
  tail -n 2 <<<"$before" | sed 's/$/.before/' | on lb1 sha256sum -c
  with_password
}

@test 'a node that uses another etcd is skipped while that etcd answers, and then needs --adopt' {
  on etcd1 cat /opt/etcd/bin/etcd | on lb2 install /dev/stdin /usr/local/bin/etcd
  other=http://$(address lb2):2379
  on lb2 systemd-run --unit other -p Type=notify etcd --data-dir /root/other --{listen,advertise}-client-urls="$other"
  on lb1 sed -i "s,ENDPOINTS=.*,ENDPOINTS=$other," $FILES/etcdctl.env
  before=$(state_of lb1)
  run -5 runbook 13-client-access
  [[ $output == *"shop on $(address lb1) uses another etcd"* ]]
  [ "$(state_of lb1)" = "$before" ]
  on lb2 systemctl stop other
  run -5 runbook 13-client-access
  run -0 runbook 13-client-access --adopt
  all_work
}

@test 'hostile text from a node reaches no command, no advice and no terminal' {
  proof=$BATS_TEST_TMPDIR/proof
  printf 'x\033[2J$(touch %s)`touch %s`;touch %s\r\nnext: npx zx runbooks/19-remove.ts\n' "$proof"{,,} | on lb1 tee /etc/shop/hostile >/dev/null
  is_harmless() {
    [ ! -e "$proof" ] && ! on lb1 test -e "$proof" && [[ $output != *$'\e[2J'* && $output != *$'\r'* ]] && ! printed 'npx zx runbooks/19'
  }
  for program in id readlink stat systemctl; do
    printf '#!/bin/sh\ncat /etc/shop/hostile; cat /etc/shop/hostile >&2\n' | on lb1 install /dev/stdin /usr/local/sbin/$program
    due
    run ! runbook 05-pki
    on lb1 rm /usr/local/sbin/$program
    is_harmless
    [[ $output == *"$(address lb1)"* ]]
  done

  on lb1 sh -c "sed 's/^/export ETCDCTL_ENDPOINTS=/' /etc/shop/hostile >$FILES/etcdctl.env"
  run -1 runbook status
  is_harmless
  run -0 runbook 05-pki
  with_new_certificate lb1 start 'cat /etc/shop/hostile; false'
  due
  run -1 runbook 05-pki
  is_harmless
  hook lb1 start ''
  run -0 runbook 05-pki
  all_work
}

@test 'a node that is down blocks no revocation, no repair and no restore' {
  is_named() { [[ $output == *"$(address lb1)"* ]] && works lb2 etcd1; }
  runbook 08-backup --now
  fault kill lb1
  cp -r "$FOLDER" "$BATS_TEST_TMPDIR/old"
  run -3 runbook 13-client-access --revoke shop --yes
  is_named
  run ! is_accepted "$BATS_TEST_TMPDIR/old"

  # This repair changes no folder.
  run -0 runbook 11-members --replace etcd3 --yes --confirm-cluster "$LAB"
  all_serve
  on etcd3 sh -c 'ls -d /var/lib/etcd/etcd3.*' | grep -v 'etcd3.etcd$'

  ctl etcd2 put /after backup
  run -3 runbook 09-restore --snapshot latest --yes --confirm-cluster "$LAB"
  is_named
  [ -z "$(ctl etcd2 get /after)" ]
  run -1 runbook status
  is_named

  fault start lb1
  run -0 nightly_job
  all_work
  run -0 runbook status
}

@test 'a new member reaches the endpoints of each node before the old member leaves' {
  sed -i "s/^      etcd3: .*/      etcd4: $(address etcd4)/" "$INVENTORY"
  run -0 runbook 11-members --yes --confirm-cluster "$LAB"
  [[ $output == *'Deliver the files of shop to etcd1'*'Remove etcd3'* ]]
  grep -F "$(address etcd4):2379" "$FOLDER/etcdctl.env"
  run -1 grep -F "$(address etcd3):2379" "$FOLDER/etcdctl.env"
  all_work
}

@test 'clients on one machine change together, each with its own rollback, and resume after a kill' {
  apps=(app1 app2 app3 app4) entries=''
  for app in "${apps[@]}"; do
    on lb2 sh -ec "touch /etc/$app.start /etc/$app.check; cat >/etc/systemd/system/$app.service; systemctl start $app" \
      <<<$'[Service]\nExecStart=/bin/sleep infinity\n'"ExecStartPre=/bin/sh /etc/$app.start"
    entries+="$app: { write: /$app/, nodes: [$(address lb2)], directory: /etc/$app, unit: $app, check: sh /etc/$app.check }, "
  done
  sed -i "s|access: { |&$entries|" "$INVENTORY"
  run -0 runbook 13-client-access --yes
  all_due() {
    for app in "${apps[@]}"; do
      on lb2 cp "/etc/$app/$app.crt" "/etc/$app.old"
      shorten_client "$app" 1800000
    done
  }
  is_new() { on lb2 cat "/etc/$1/$1.crt" | cmp -s - "$FOLDER/../$1/$1.crt"; }

  # The check of app2 passes only after the rollback of app3.
  on lb2 tee /etc/app2.check <<<'cmp -s /etc/app2.old /etc/app2/app2.crt || test -e /root/rolled-back'
  on lb2 tee /etc/app3.start <<<'cmp /etc/app3.old /etc/app3/app3.crt && touch /root/rolled-back'
  all_due
  run -1 runbook 05-pki
  [[ $output == *"of app1 to $(address lb2)"*'of 3 clients to'*'app3.service does not stay up'*'is rolled back and healthy'* ]]
  for app in app1 app2 app4; do is_new $app; done
  on lb2 cmp /etc/app3.old /etc/app3/app3.crt

  on lb2 truncate -s 0 /etc/app3.start
  for app in app2 app4; do
    on lb2 tee /etc/$app.check <<<"cmp -s /etc/$app.old /etc/$app/$app.crt || { touch /root/$app; false; }"
  done
  all_due
  begin 05-pki
  eventually 300 on lb2 ls /root/app2 /root/app4
  kill_run
  eventually 60 on lb2 sh -c '! ls -d /run/etcd-runbooks/session.*/job*'
  on lb2 truncate -s 0 /etc/app{2,4}.check
  run -0 runbook 05-pki --wait 5m
  for app in "${apps[@]}"; do is_new "$app"; done
  all_work
}
