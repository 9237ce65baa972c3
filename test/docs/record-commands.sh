#!/bin/bash
# `npm run docs:record`: runs every runbook on a lab, and updates the commands in the docs and the README's picture.
# shellcheck disable=SC1091,SC2034 # the helpers of the end-to-end tests read some of these variables
set -euo pipefail
cd "${0%/*}/../e2e"
. cluster/lab.bash
. cluster/checks.bash
. cluster/unmanaged.bash

work=$(mktemp -d)
trap 'lab_down; rm -rf "$work"' EXIT
record() { # SITUATION RUNBOOK [FLAG…]
  echo "$1" | tee -a "$work/log"
  runbook "${@:2}" --yes --json >>"$work/log" || { tail -n 9 "$work/log" && false; }
}
add() { sed -i "/^    $1:\$/${2}" "$INVENTORY"; }

lab_up docs-commands
record 'On new hosts:' 00-preflight
record 'On new hosts, with a mirror:' 01-install
record 'On new hosts:' 02-unit
record 'On new hosts:' 03-datadir
record 'The first start:' 04-cluster --plaintext
record 'For a cluster without certificates:' 05-pki
record 'For a cluster that uses plain http:' 06-tls
record 'On a new load balancer:' 07-haproxy
record 'The first run:' 08-backup
add etcd 'a\      config: { quota-backend-bytes: 30000000 }'
record 'After a setting has changed:' 04-cluster
ctl etcd1 put /billing/invoice 1
runbook 08-backup --now
ctl etcd1 del /billing/invoice
record 'A whole backup:' 09-restore --snapshot "$(basename "$(find "$ROOT/test/lab/backups/$LAB" -name '*.db' | sort | tail -n 1)")" --confirm-cluster "$LAB"
runbook 08-backup --now
ctl etcd1 del /billing/invoice
record 'Deleted keys:' 09-restore --keys /billing/
revision=$(ctl etcd1 put /billing/order 1 -w fields | sed -n 's/^"Revision" : //p')
ctl etcd1 del /billing/order
record 'Deleted keys, from the history:' 09-restore --keys /billing/ --revision "$revision"
on etcd1 bash -lc 'head -c 1000000 /dev/zero | tr "\0" x >/tmp/x; while etcdctl put big </tmp/x; do :; done'
record 'For a cluster that is over its quota:' 14-maintenance
add members 'i\    access: { billing: /billing/ }'
record 'The first client:' 13-client-access
record 'New certificates:' 12-rotate-certificates
add members 'i\    firewall: nftables\n    monitoring: { from: [10.0.0.5] }'
record 'With a firewall:' 00-preflight --confirm-cluster "$LAB"
record 'The first run:' 15-monitoring
record 'One member:' 18-reboot --limit etcd2
record 'A cluster with a firewall and a load balancer:' 19-remove --confirm-cluster "$LAB"

lab_up docs-commands
record 'On new hosts, all.ts runs the commands of these runbooks:' all
events=$(find "$ROOT/test/lab/.runs" -path '*-all/events.jsonl' | sort | tail -n 1)
lab up --name "$LAB" --members 4
sed -i '/^      etcd3:/d' "$INVENTORY"
record 'etcd4 joins, and etcd3 leaves:' 11-members --confirm-cluster "$LAB"

lab_up docs-commands --etcd 3.4.23
runbook all --yes
lab up --name "$LAB" --etcd 3.5.30
record 'From etcd 3.4 to 3.5:' 10-upgrade

lab_up docs-commands --lbs 0
THEIRS=$work
debian
sed -i 's/^      version: .*/      version: 3.4.23/; /sha256:/d; s/from: mirror/from: package/; /^      url:/d' "$INVENTORY"
record 'For a cluster from the packages of Debian:' 17-adopt

lab_up docs-commands --members 4 --lbs 0
debian
old=$(address etcd1)
sed -i '/^      etcd[123]:/d; s/^      version: .*/      version: 3.4.23/; /sha256:/d; s/from: mirror/from: package/; /^      url:/d' "$INVENTORY"
record 'etcd4 joins a cluster with plain http:' 16-move --from "http://$old:2379"
record 'With --back:' 16-move --from "http://$old:2379" --back --confirm-cluster "$LAB"

npm run -s docs -- --commands "$work/log" --picture "$events"
