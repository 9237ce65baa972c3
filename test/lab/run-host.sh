#!/bin/sh
# run-host.sh CGROUP COMMAND… runs systemd-nspawn on a machine without systemd. Each host gets its own control group, or
# hosts would manage each other's units. A host that reboots (exit 133) is started again.
set -eu
name=$1
shift
for hierarchy in /sys/fs/cgroup/systemd /sys/fs/cgroup/unified /sys/fs/cgroup; do
  [ -w "$hierarchy/cgroup.procs" ] || continue
  mkdir -p "$hierarchy/$name"
  echo $$ >"$hierarchy/$name/cgroup.procs"
done
status=133
while [ "$status" = 133 ]; do
  status=0
  "$@" || status=$?
done
exit "$status"
