#!/usr/bin/env bats
# Other programs on a Debian 13 host: a second apt, systemd-tmpfiles, and old Rust coreutils. The tests build on one another.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/checks.bash
load cluster/packages.bash

LISTS=/var/lib/apt/lists/lock ARCHIVES=/var/cache/apt/archives/lock DPKG=/var/lib/dpkg/lock FRONTEND=$DPKG-frontend

setup_file() {
  lab_up e2e-other-programs --image trixie --members 1 --etcd 3.5.16
  install_from_package
  if available sid etcd-server 3.5. && available etcd 3.5.17; then
    offer_from sid etcd-server etcd-client
    export HAS_NEWER_PACKAGE=1
  fi
  offer_from trixie rust-coreutils
}

teardown_file() { lab_down; }

teardown() { [ -z "${RUN-}" ] || kill -KILL "$RUN" 2>/dev/null || :; }

# hold HOST LOCK: takes a write lock with fcntl, like apt
hold() {
  on "$1" systemd-run --quiet --unit "hold${2//\//-}" -p Type=notify -p NotifyAccess=all perl -MFcntl -e '
    open(F, ">>", shift) and fcntl(F, F_SETLK, my $lock = pack("s x30", F_WRLCK)) or die; system "systemd-notify --ready"; sleep' "$2"
}

# release HOST LOCK [PATTERN]: only after the background run has reported that it waits for this lock
release() {
  eventually 180 happened "\"$1\".*waiting up to 300 s for another package manager.*${3-$2\\. It is held by process}" ||
    { tail -n 5 "$EVENTS" && return 1; }
  on "$1" systemctl stop "hold${2//\//-}"
}

owner() { on etcd1 stat -c '%U %a' /var/lib/etcd; }

@test "all.ts waits for each lock of apt, and names it" {
  hold etcd1 $LISTS
  for lock in $FRONTEND $DPKG $LISTS $ARCHIVES; do hold lb1 "$lock"; done
  begin all --yes
  release etcd1 $LISTS
  for lock in $FRONTEND $DPKG $LISTS $ARCHIVES; do release lb1 "$lock"; done
  ended 0
}

@test "18-reboot --upgrade waits for the lock of the lists" {
  hold lb1 $LISTS
  begin 18-reboot --upgrade --if-needed --yes --limit lb1
  release lb1 $LISTS
  ended 0
}

@test "the tmpfiles rule of a newer etcd package changes no owner, at the upgrade or at a boot" {
  [ -n "${HAS_NEWER_PACKAGE-}" ] || skip 'needs etcd-server 3.5.x from Debian sid'
  newest=$(on etcd1 apt-cache policy etcd-server | sed -n 's/ *Candidate: \([0-9.]*\).*/\1/p')
  sed -i "s/version: .*/version: $newest/" "$INVENTORY"
  run -0 runbook all --yes --allow-downtime
  on etcd1 grep '^d /var/lib/etcd .* etcd' /usr/lib/tmpfiles.d/etcd-server.conf
  [ "$(owner)" = 'root 710' ]
  run -0 runbook 18-reboot --yes --allow-downtime --limit etcd1
  [ "$(owner)" = 'root 710' ]
  run -0 runbook all --dry-run
}

@test "old Rust coreutils are refused before any change; status reports them, and a backup works" {
  on etcd1 sh -ec '
    apt-get -qq -y install rust-coreutils
    for tool in /usr/lib/cargo/bin/coreutils/*; do ln -s "$tool" /usr/local/bin; done
    /usr/local/bin/install --version | grep -F 0.0.30'
  for words in 00-preflight 'all --yes' "09-restore --snapshot latest --confirm-cluster $LAB"; do
    run -5 runbook $words --json
    [[ $output == *'cannot use the coreutils of etcd1'*'install -T'*'timeout -k'* && $output != *"$CHANGING"* ]]
  done
  run runbook status
  [[ $output == *'cannot use the coreutils of etcd1'* ]]
  run -0 runbook 08-backup --now
  on etcd1 find /usr/local/bin -lname '/usr/lib/cargo/*' -delete
  run -0 runbook all --dry-run
}

@test "19-remove waits for the locks of dpkg, and lets the package's tmpfiles rule apply again" {
  hold etcd1 $FRONTEND
  hold lb1 $DPKG
  begin 19-remove --confirm-cluster "$LAB"
  release etcd1 $FRONTEND frontend
  release lb1 $DPKG
  ended 0
  [ -z "$(on etcd1 apt-mark showhold)" ]
  on lb1 test ! -e /usr/sbin/haproxy
  [ -n "${HAS_NEWER_PACKAGE-}" ] || skip 'needs etcd-server 3.5.x from Debian sid'
  on etcd1 sh -c 'chown root /var/lib/etcd && systemd-tmpfiles --create etcd-server.conf'
  [ "$(owner)" = 'etcd 700' ]
}
