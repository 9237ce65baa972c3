#!/bin/sh
# scheduled-backup.sh SSH_CONFIG MEMBER: saves a snapshot on the member, and test-restores it.
exec ssh -F "$1" "$2" 'set -e
  mkdir /var/backups/plain
  cd /var/backups/plain
  /opt/etcd/bin/etcdctls --command-timeout=10m snapshot save snapshot.db
  /opt/etcd/bin/etcdutl snapshot restore snapshot.db --data-dir restored
  rm -r restored'
