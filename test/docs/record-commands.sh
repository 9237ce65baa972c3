#!/bin/bash
# `npm run docs:record [-- PART…]`: runs the runbooks on labs, and updates their commands and files in docs/runbooks.
# shellcheck disable=SC1091,SC2034 # the helpers of the end-to-end tests read some of these variables
set -euo pipefail
cd "${0%/*}/../e2e"
. cluster/lab.bash
. cluster/checks.bash
. cluster/unmanaged.bash

PARTS=(setup migration operations members upgrade adopt move)

record() { # SITUATION RUNBOOK [FLAG…]
  echo "$1" | tee -a "$log"
  runbook "${@:2}" --yes --json >>"$log" || { tail -n 9 "$log" && false; }
}
attach() { # OPTION…: adds the standard input to the last run. The options are the fields of a RecordedFile
  node -e '
    const { values } = util.parseArgs({ strict: false })
    const lines = fs.readFileSync(0, "utf8").trimEnd().split(/ *\n/)
    console.log(JSON.stringify({ ...values, lines }))' -- "$@" >>"$log"
}
show() { # HOST PATH TEMPLATE [--folded]
  on "$1" cat "$2" | attach --host="$1" --title="$2" --template="$3" "${@:4}"
}
show_output() { # HOST TITLE COMMAND
  on "$1" sh -ec "$3" | attach --host="$1" --title="$2" --command="$3"
}
show_tree() { # HOST TITLE DIRECTORY
  show_output "$1" "$2" "find $3 -printf '%M %u %g %p %l\n' | LC_ALL=C sort -b -k 4"
}
show_certificate() { # HOST TITLE PATH
  show_output "$1" "$2" "openssl x509 -in $3 -noout -issuer -subject -dates \\
    -ext basicConstraints,keyUsage,extendedKeyUsage,subjectAltName"
}
add() { sed -i "/^    $1:\$/${2}" "$INVENTORY"; }

# 00 to 08, in the order of all.ts.
part_setup() {
  lab_up docs-commands
  record 'On new hosts:' 00-preflight

  record 'On new hosts, with a mirror:' 01-install
  show_tree etcd1 'The binaries' /opt/etcd
  show etcd1 /etc/profile.d/etcd.sh profile.d/etcd.sh

  record 'On new hosts:' 02-unit
  show etcd1 /etc/systemd/system/etcd.service etcd.service

  record 'On new hosts:' 03-datadir
  show_tree etcd1 'The directories' /var/lib/etcd

  record 'For a cluster without certificates:' 05-pki
  show_tree etcd1 'The files of a member' /etc/etcd/ssl
  show_tree lb1 'The files of a load balancer' /etc/haproxy/etcd
  show_certificate etcd1 'The client CA' /etc/etcd/ssl/client-ca.crt
  show_certificate etcd1 'The peer CA' /etc/etcd/ssl/peer-ca.crt
  show_certificate etcd1 'The server certificate' /etc/etcd/ssl/server/tls.crt
  show_certificate etcd1 'The peer certificate' /etc/etcd/ssl/peer/tls.crt
  show_certificate etcd1 'The admin certificate' /etc/etcd/ssl/client/tls.crt
  show_certificate lb1 'The certificate for health checks' /etc/haproxy/etcd/check/tls.crt

  record 'The first start, after 05-pki:' 04-cluster
  show etcd1 /etc/etcd/etcd.yaml etcd.yaml
  show_tree etcd1 'The data directory after the first start' /var/lib/etcd/etcd1.etcd

  record 'For a cluster that already uses TLS:' 06-tls
  show etcd1 /opt/etcd/bin/etcdctls etcdctls.sh

  record 'On a new load balancer:' 07-haproxy
  show lb1 /etc/haproxy/haproxy.cfg haproxy.cfg
  show lb1 /etc/systemd/system/haproxy.service.d/etcd-runbooks.conf haproxy.service.d/etcd-runbooks.conf --folded

  record 'The first run:' 08-backup
  show etcd1 /etc/systemd/system/etcd-backup.timer etcd-backup.timer
  show etcd1 /etc/systemd/system/etcd-backup.service etcd-backup.service
  on etcd1 systemctl start etcd-backup.service
  show_tree etcd1 'The backups' "/var/backups/etcd/$LAB"

  add etcd 'a\      config: { quota-backend-bytes: 4294967296 }'
  record 'After a setting has changed:' 04-cluster
}

part_migration() {
  lab_up docs-commands --lbs 0
  for name in 00-preflight 01-install 02-unit 03-datadir; do runbook "$name" --yes; done
  runbook 04-cluster --plaintext --yes
  runbook 05-pki --yes
  record 'For a cluster that uses plain http:' 06-tls
}

part_operations() {
  lab_up docs-commands
  add etcd 'a\      config: { quota-backend-bytes: 30000000 }'
  runbook all --yes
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
}

part_members() {
  lab_up docs-commands
  record 'On new hosts, all.ts runs the commands of these runbooks:' all
  lab up --name "$LAB" --members 4
  sed -i '/^      etcd3:/d' "$INVENTORY"
  record 'etcd4 joins, and etcd3 leaves:' 11-members --confirm-cluster "$LAB"
}

part_upgrade() {
  lab_up docs-commands --etcd 3.4.23
  runbook all --yes
  lab up --name "$LAB" --etcd 3.5.16
  record 'From etcd 3.4 to 3.5:' 10-upgrade
}

part_adopt() {
  lab_up docs-commands --lbs 0
  debian
  sed -i 's/^      version: .*/      version: 3.4.23/; /sha256:/d; s/from: mirror/from: package/; /^      url:/d' "$INVENTORY"
  record 'For a cluster from the packages of Debian:' 17-adopt
}

part_move() {
  lab_up docs-commands --members 4 --lbs 0
  debian
  old=$(address etcd1)
  sed -i '/^      etcd[123]:/d; s/^      version: .*/      version: 3.4.23/; /sha256:/d; s/from: mirror/from: package/; /^      url:/d' "$INVENTORY"
  record 'etcd4 joins a cluster with plain http:' 16-move --from "http://$old:2379"
  record 'With --back:' 16-move --from "http://$old:2379" --back --confirm-cluster "$LAB"
}

[ $# -gt 0 ] || set -- "${PARTS[@]}"
for part; do
  declare -F "part_$part" >/dev/null || { echo "$part is not a part. Choose from: ${PARTS[*]}" >&2 && exit 2; }
done

work=$(mktemp -d)
THEIRS=$work
trap 'lab_down; rm -rf "$work"' EXIT
for part; do
  log=$work/$part
  "part_$part"
  npm run -s docs -- --commands "$log"
done
