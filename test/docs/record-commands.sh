#!/bin/bash
# `npm run docs:record`: sets up a lab in the order of all.ts, and updates the commands and files in docs/runbooks.
# shellcheck disable=SC1091
set -euo pipefail
cd "${0%/*}/../e2e"
. cluster/lab.bash

log=$(mktemp)
trap 'lab_down; rm "$log"' EXIT

apply() { # RUNBOOK
  last=$1
  runbook "$1" --yes
}
record() { # SITUATION RUNBOOK: like apply, and the page shows the commands
  last=$2
  echo "$1" | tee -a "$log"
  runbook "$2" --yes --json >>"$log" || { tail -n 9 "$log" && false; }
}
attach() { # OPTION…: adds the standard input to the page of the last runbook. The options are the fields of a RecordedFile
  node -e '
    const { values } = util.parseArgs({ strict: false })
    const lines = fs.readFileSync(0, "utf8").trimEnd().split(/ *\n/)
    console.log(JSON.stringify({ ...values, lines }))' -- --runbook="$last" "$@" >>"$log"
}
show() { # HOST PATH TEMPLATE
  on "$1" cat "$2" | attach --host="$1" --title="$2" --template="$3"
}
show_output() { # HOST TITLE COMMAND
  on "$1" sh -ec "$3" | attach --host="$1" --title="$2" --command="$3"
}
show_tree() { # HOST TITLE DIRECTORY
  show_output "$1" "$2" "find $3 -printf '%M %u %g %p %l\n' | LC_ALL=C sort -b -k 4"
}
add() { sed -i "/^    $1:\$/${2}" "$INVENTORY"; }

lab_up docs-commands
apply 00-preflight

apply 01-install
show_tree etcd1 'The binaries' /opt/etcd

apply 02-unit
show etcd1 /etc/systemd/system/etcd.service etcd.service

apply 03-datadir
show_tree etcd1 'The directories' /var/lib/etcd

apply 05-pki
show_output etcd1 'The server certificate' 'openssl x509 -in /etc/etcd/ssl/server/tls.crt -noout -issuer -subject -dates \
    -ext basicConstraints,keyUsage,extendedKeyUsage,subjectAltName'

record 'The first start, after 05-pki:' 04-cluster
show etcd1 /etc/etcd/etcd.yaml etcd.yaml
show_tree etcd1 'The data directory after the first start' /var/lib/etcd/etcd1.etcd

apply 06-tls
show etcd1 /opt/etcd/bin/etcdctls etcdctls.sh

apply 07-haproxy
show lb1 /etc/haproxy/haproxy.cfg haproxy.cfg

apply 08-backup
show etcd1 /etc/systemd/system/etcd-backup.timer etcd-backup.timer

add etcd 'a\      config: { quota-backend-bytes: 4294967296 }'
record 'After a setting has changed:' 04-cluster

add members 'i\    access: { billing: /billing/ }'
record 'The first client:' 13-client-access

npm run -s docs -- --commands "$log"
