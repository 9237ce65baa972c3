#!/bin/sh
# defragment-between.sh 02:00 04:00 defragments only within this window of local time. The window may span midnight.
set -eu
cd "$(dirname "$0")/.."
# This file is in jobs/ of your repository, or in examples/ of a clone of the runbooks.
if [ -e bin/zx ]; then zx=bin/zx; else zx=node_modules/.bin/zx; fi
now=$(date +%s)
start=$(date -d "$1" +%s)
end=$(date -d "$2" +%s)
length=$(((end - start + 86400) % 86400))
left=$((length - (now - start + 86400) % 86400))
if [ "$left" -le 0 ]; then
  printf '%s\n' "Not defragmenting: it is $(date '+%H:%M %Z'), and the window is from $1 to $2." >&2
  exit 5
fi

# After one SIGTERM, the run finishes its current member. Without --foreground, timeout would send two.
exec timeout --foreground --preserve-status "$left" \
  "$zx" runbooks/14-maintenance.ts --yes --wait 30m --cluster all --hosts /srv/etcd/hosts.yaml
