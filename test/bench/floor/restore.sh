#!/bin/sh
# restore.sh SSH_CONFIG MEMBERS FILE: copies the snapshot to all members at the same time, and restores it next to their data.
set -eu
for name in $2; do
  ssh -F "$1" "$name" 'set -e
    mkdir /var/backups/plain
    cd /var/backups/plain
    cat >snapshot.db
    sync snapshot.db
    /opt/etcd/bin/etcdutl snapshot restore snapshot.db --data-dir restored --bump-revision 1000000000 --mark-compacted
    sync restored/member/snap/db' <"$3" &
  pids="${pids-} $!"
done
for pid in $pids; do wait "$pid"; done
