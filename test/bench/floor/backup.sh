#!/bin/sh
# backup.sh SSH_CONFIG MEMBER FILE: saves a snapshot on the member, test-restores it, and fetches it to FILE.
set -eu
ssh -F "$1" "$2" 'set -e
  mkdir /var/backups/plain
  cd /var/backups/plain
  /opt/etcd/bin/etcdctls --command-timeout=10m snapshot save snapshot.db >&2
  /opt/etcd/bin/etcdutl snapshot restore snapshot.db --data-dir restored >&2
  rm -r restored
  cat snapshot.db' >"$3"
sync "$3"
