# shellcheck shell=sh
# shellcheck disable=SC2154 # nearest_existing sets $existing

# Syncs each block, like etcd's WAL. The file is unlinked before the first write, so a kill leaves nothing behind.
test_fsync() ( # DIRECTORY WRITES: prints dd's report and "synced", or an error
  nearest_existing "$1"
  probe=$existing/.etcd-runbooks-probe.$$
  trap 'rm -f "$probe"' EXIT
  exec 2>&1
  set -C # the directory may belong to etcd, so the file must be new
  exec 3>"$probe"
  [ -f /proc/self/fd/3 ] || die "$probe is not a file"
  rm -f "$probe"
  dd if=/dev/zero of=/proc/self/fd/3 bs=4096 count="$2" oflag=dsync conv=notrunc && echo synced
)

# All lookups run at the same time, so a dead DNS server costs only one timeout.
resolve_names() { # SECONDS NAME...: prints "NAME ADDRESS" for each address, or "NAME timeout"
  seconds=$1
  shift
  for name; do
    { timeout "$seconds" getent ahosts "$name" || [ $? != 124 ] || echo timeout; } | awk -v name="$name" '{ print name, $1 }' &
  done | sort -u
}

# Container runtimes and ZFS need neither /etc/fstab nor a mount unit.
manual_mounts() { # PATH...: prints the mount points of these paths that a reboot would not restore
  ! systemd-detect-virt --quiet --container || return 0
  for path; do
    nearest_existing "$path"
    findmnt --noheadings --output TARGET --types nozfs --target "$existing"
  done | sort -u | while read -r target; do
    [ "$target" = / ] || findmnt --fstab --mountpoint "$target" >/dev/null ||
      [ "$(systemctl show -p FragmentPath --value "$target")" ] || printf '%s\n' "$target"
  done
}

unreachable_sites() { # URL...: prints curl's error if none of them answers
  command -v curl >/dev/null || return 0 # the check of the tools reports that
  for url; do
    ! error=$(curl -sSI -m 8 -o /dev/null "$url" 2>&1) || return 0
  done
  printf '%s\n' "$error" | grep -m 1 '^curl: (' || printf '%s\n' "$error"
}

package_version() { # NAME: prints the installed version, or else the candidate in the cached package lists
  if command -v apt-get >/dev/null; then
    dpkg-query -W -f '${db:Status-Status} ${Version}\n' "$1" | sed -n 's/^installed //p' | grep . ||
      apt-cache policy "$1" | sed -n 's/^ *Candidate: //p'
  elif command -v dnf >/dev/null; then
    rpm -q --qf '%{VERSION}\n' "$1" | grep '^[0-9]' ||
      dnf -C -q list "$1" | awk '$2 ~ /^[0-9]/ { print $2 }' | tail -n 1
  fi
}
