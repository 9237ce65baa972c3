#!/usr/bin/env bats
# Keys come back from the revisions that etcd has not compacted. The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/cluster.bash

setup_file() {
  lab_up e2e-history --lbs 0 --etcd "${ETCD_RUNBOOKS_ETCD:-3.4.23}"
  runbook all --yes
  each systemctl disable --now etcd-backup.timer
  ctl etcd1 put /orders/early s3cret
  on etcd2 systemctl start etcd-backup
}

teardown_file() { lab_down; }

teardown() { [ -z "${CONTROL_PLANE-}" ] || kill -KILL "${CONTROL_PLANE[@]}"; }

transaction() { printf '\n%s\n\n\n' "$(cat)" | ctl etcd1 txn >/dev/null; }
content() { ctl etcd1 get --prefix '' | sha256sum; }
value() { ctl etcd1 get --print-value-only "$1"; }
revision() { ctl etcd1 get none -w json | jq .header.revision; }
listed() { awk -v change="$1" '$2 == change { print $1 }' <<<"$output"; }

@test "H4: a restore from the backup warns about later keys, and its advice brings them back byte for byte" {
  for group in $(seq 17); do seq -f "put /orders/$group/%g s3cret" 128 | transaction; done
  transaction <<<'put "/orders/\x00\xff \"(\n\t\\" "\x00\xfe\"\\x41\r\n%s é"'
  head -c 1500000 /dev/urandom | ctl etcd1 put /orders/large
  before=$(content) good=$(revision)
  ctl etcd1 del --prefix /orders/

  run -0 runbook 09-restore --keys /orders/ --yes
  [[ $output == *'lacks the last value of 2178 deleted keys'*compaction* ]]
  printed ".* --revision $good"
  run -0 runbook 09-restore --keys /orders/ --revision list
  [[ $output =~ $good\ +deleted\ +2179\ +\"/orders/ && $output != *s3cret* ]]
  run -0 runbook 09-restore --keys /orders/ --revision "$good" --yes --verbose
  [[ $output != *s3cret* ]]
  [ "$(content)" = "$before" ]
  unchanged 09-restore --keys /orders/ --revision "$good"
  each sh -c '! ls -d /var/lib/etcd/*.scratch'
}

@test "H4: several prefixes or all keys come back, and --only-deleted keeps changed keys" {
  printf 'put %s old\n' /a/1 /a/2 /b/1 cilium/1 '"\x00"' '"\xff\xff"' | transaction
  before=$(content) good=$(revision)
  { printf 'del %s\n' /a/1 /b/1 cilium/1 '"\x00"' '"\xff\xff"' && echo put /a/2 new; } | transaction

  run -0 runbook 09-restore --all-keys --revision list
  [[ $output =~ $good\ +deleted\ +5\ .*$good\ +overwritten\ +1\ +\"/a/2\" ]]
  run -0 runbook 09-restore --keys /a/ --keys /b/ --keys /typo/ --revision "$good" --only-deleted --yes
  [[ $output == *'no keys under /typo/'* ]]
  [ "$(value /a/1) $(value /a/2) $(value /b/1) $(value cilium/1)" = 'old new old ' ]
  runbook 09-restore --all-keys --revision "$good" --confirm-cluster "$LAB"
  [ "$(content)" = "$before" ]
}

@test "a revision that lacks a later key warns about it, and the row of the deletion does not" {
  ctl etcd1 put /routes/7 old
  early=$(revision)
  ctl etcd1 put /routes/41 new
  good=$(revision)
  ctl etcd1 del --prefix /routes/
  run -10 runbook 09-restore --keys /routes/ --revision "$early" --dry-run
  [[ $output == *"Revision $early lacks the last value of 1 deleted key"*/routes/41* ]]
  run -10 runbook 09-restore --keys /routes/ --revision "$good" --dry-run
  [[ $output != *lacks* ]]
}

@test "H4: a compacted or future revision is refused, with the oldest revision and the command for the backup" {
  oldest=$(revision)
  ctl etcd1 del /orders/early
  ctl etcd1 compact "$oldest"
  for wrong in $((oldest - 1)) $((oldest + 2)); do
    run -5 runbook 09-restore --keys /orders/ --revision "$wrong"
    [[ $output == *"oldest revision is $oldest,"*'latest backup:'*'--keys /orders/'* ]]
  done
  run -0 runbook 09-restore --keys /orders/ --revision list
  [ "$(listed deleted)" = "$oldest" ]
  runbook 09-restore --keys /orders/ --revision "$oldest" --yes
  [ "$(value /orders/early)" = s3cret ]
}

kube() { kubectl --kubeconfig=config "$@"; }
objects() { kube -n shop get secret/one configmap/two deployment/web service/web -o jsonpath='{.items[*].metadata.uid}'; }

# Starts kube-apiserver and kube-controller-manager in the current directory.
start_control_plane() {
  on etcd1 tar -C /etc/etcd/ssl -ch client-ca.crt client/tls.crt client/tls.key | tar -x
  openssl genrsa -out sa.key 2048
  echo token,admin,admin,system:masters >tokens.csv
  kube config set-cluster lab --server=https://127.0.0.1:26443 --insecure-skip-tls-verify
  kube config set-credentials admin --token=token
  kube config set-context lab --cluster=lab --user=admin
  kube config use-context lab
  kube-apiserver --etcd-servers="https://$(address etcd1):2379" --etcd-cafile=client-ca.crt --etcd-certfile=client/tls.crt \
    --etcd-keyfile=client/tls.key --bind-address=127.0.0.1 --secure-port=26443 --advertise-address=192.0.2.1 --cert-dir=. \
    --token-auth-file=tokens.csv --service-account-issuer=lab --service-account-key-file=sa.key \
    --service-account-signing-key-file=sa.key &>apiserver.log 3>&- &
  CONTROL_PLANE=($!)
  eventually 120 kube get --raw /readyz
  start_controllers
}

start_controllers() {
  kube-controller-manager --kubeconfig=config --secure-port=0 --leader-elect=false &>controllers.log 3>&- &
  CONTROL_PLANE[1]=$!
}

@test "H4: the recipe of docs/restore-keys.md brings a deleted Kubernetes namespace back" {
  needs_kubernetes
  cd "$BATS_TEST_TMPDIR"
  start_control_plane
  kube create namespace shop
  kube -n shop create secret generic one --from-literal=password=s3cret
  kube -n shop create configmap two
  kube -n shop create deployment web --image=none
  kube -n shop create service clusterip web --tcp=80
  kube create secret generic unwanted
  eventually 60 kube -n shop get serviceaccount default
  before=$(objects)
  kube delete namespace shop --timeout=90s
  kube delete secret unwanted

  run -0 runbook 09-restore --keys /registry/namespaces/shop --revision list
  good=$(listed overwritten | sort -n | head -n 1)
  mapfile -t steps < <(grep -F -e --rev=4711 "$ROOT/docs/restore-keys.md" | sed "s/4711/$good/")
  run -1 on etcd1 sh -c "${steps[0]}"
  [ "$output" = 0 ]
  read -ra options < <(on etcd1 sh -c "${steps[1]}")
  kill -KILL "${CONTROL_PLANE[1]}"
  runbook 09-restore --keys /registry/namespaces/shop "${options[@]}" --revision "$good" --only-deleted --yes
  start_controllers
  # The controllers have dealt with shop when they have deleted a later namespace.
  kube create namespace later
  kube delete namespace later --timeout=90s
  [ "$(objects)" = "$before" ]
  [ "$(kube get namespace shop -o jsonpath='{.status.phase}')" = Active ]
  run -1 kube get secret unwanted

  # The same from a backup, while a finalizer keeps the namespace in Terminating.
  kube -n shop patch configmap two -p '{"metadata":{"finalizers":["example.com/stuck"]}}'
  on etcd2 systemctl start etcd-backup
  kube delete namespace shop --wait=false
  eventually 60 sh -c '[ -z "$(kubectl --kubeconfig=config -n shop get secret,deployment,service -o name)" ]'
  kill -KILL "${CONTROL_PLANE[1]}"
  step=$(sed -n 's|^npx zx runbooks/09-restore.ts \(--keys /registry/ --snapshot\) NAME|runbook 09-restore \1 latest|p' "$ROOT/docs/restore-keys.md")
  read -ra options < <(eval "$step")
  runbook 09-restore --keys /registry/namespaces/shop "${options[@]}" --snapshot latest --confirm-cluster "$LAB"
  start_controllers
  kube create namespace later
  kube delete namespace later --timeout=90s
  [ "$(objects)" = "$before" ]
  [ "$(kube get namespace shop -o jsonpath='{.status.phase}')" = Active ]
}
