#!/bin/sh
# Prints why this machine cannot run the lab, or nothing. It changes nothing.
PATH=$PATH:/usr/sbin:/sbin

because() {
  echo "$1"
  exit
}

[ "$(uname -s)" = Linux ] || because 'this machine does not run Linux'
command -v apt-get >/dev/null || because 'this machine has no apt-get'
[ "$(id -u)" = 0 ] || because 'you are not root'

# Root in a user namespace can create more namespaces, but cannot mount disks.
{ unshare --mount --net true && grep -qw 4294967295 /proc/self/uid_map &&
  [ -w /proc/sys/fs/inotify/max_user_instances ]; } 2>/dev/null || because 'this is an unprivileged container'

disks=${ETCD_RUNBOOKS_LABS:-/var/lib/etcd-runbooks-lab}
parent=$disks
until [ -e "$parent" ]; do parent=$(dirname "$parent"); done
[ "$(stat -f -c %T "$parent")" != overlayfs ] || because "$disks is not on a real disk"

# The keys of Debian 12 also sign Debian 13. Ubuntu has them in a package that is not installed yet.
keyring=/usr/share/keyrings/debian-archive-keyring.gpg
if [ -e $keyring ]; then
  grep -qaF '(12/bookworm)' $keyring
else
  offered=$(LC_ALL=C apt-cache policy debian-archive-keyring | sed -n 's/^ *Candidate: \([0-9]\{4\}\).*/\1/p')
  [ "${offered:-2023}" -ge 2023 ]
fi || because 'debian-archive-keyring is too old for Debian 12'
