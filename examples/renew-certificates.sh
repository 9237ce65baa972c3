#!/bin/sh
# Renews the certificates that are in the last third of their lifetime. Without --yes, no member restarts.
# Then it hands out the client folders that you list at the end.
set -eu
cd "$(dirname "$0")/.."
run() { bin/zx "$@" --cluster all --hosts /srv/etcd/hosts.yaml; }

# Copies a client's certificate files to its nodes, and reloads the client. After a failure, the next night tries again.
# shellcheck disable=SC2317,SC2329 # unused until you list a client
hand_out() { # CLUSTER CLIENT DIRECTORY OWNER RELOAD_COMMAND NODE...
  cluster=$1 client=$2 directory=$3 owner=$4 reload=$5
  shift 5
  folder=/srv/etcd/pki/$cluster/access/$client
  [ ! -e "$folder/handed-out" ] || return 0
  missed=
  for node; do
    # A broken transfer must not leave a certificate next to the wrong key. So the files are renamed at the end.
    tar -c -C "$folder" ca.crt "$client.crt" "$client.key" | ssh -o BatchMode=yes "$node" "set -e
      new=\$(mktemp -d $directory/.new.XXXXXX)
      cd \$new
      tar -x
      chown $owner: ca.crt $client.crt $client.key
      mv ca.crt $client.crt $client.key ..
      cd / && rmdir \$new
      $reload" || missed="$missed $node"
  done
  [ -z "$missed" ] || { printf '%s\n' "Cannot hand out $folder to$missed" >&2 && return 1; }
  # This ends the warning about the old certificate. 05-pki updates the copy of pki/ in restic, if there is one.
  touch "$folder/handed-out" &&
    bin/zx runbooks/05-pki.ts --quiet --wait 30m --cluster "$cluster" --hosts /srv/etcd/hosts.yaml
}

code=0
if ! run runbooks/05-pki.ts --dry-run; then
  # HAProxy needs a reload for its new certificate, even if another cluster has failed.
  run runbooks/05-pki.ts --wait 30m || code=$?
  run runbooks/07-haproxy.ts --wait 30m || code=$?
fi

# One line for each client. docs/clients.md lists which programs need a restart.
# hand_out demo pg /etc/patroni/etcd postgres 'systemctl reload patroni' root@pg1 root@pg2 || code=1
exit "$code"
