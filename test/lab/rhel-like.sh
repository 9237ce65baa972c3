#!/bin/sh
# rhel-like.sh ROOT USER gives a new Debian host some habits of a hardened RHEL. It is an imitation: the host has no dnf,
# no SELinux and no firewalld.
set -eu
cd "$1"

ln -sf bash usr/bin/sh
printf 'Defaults %s\n' umask=0077 secure_path=/sbin:/bin:/usr/sbin:/usr/bin >etc/sudoers.d/00-rhel
chmod 440 etc/sudoers.d/00-rhel
echo 'Authorized uses only. All activity may be monitored and reported.' >etc/issue.net
echo 'Banner /etc/issue.net' >etc/ssh/sshd_config.d/banner.conf
[ "$2" = root ] || sed -i '1i umask 077; printf "Welcome "' "home/$2/.bashrc"

# The image has no generator for /etc/fstab.
cat >etc/systemd/system/noexec.service <<'END'
[Unit]
Before=ssh.service

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=mount --bind /var/tmp /var/tmp
ExecStart=sh -ec 'for path in /tmp /var/tmp /run /dev/shm; do mount -o remount,bind,noexec $$path; done'
END
ln -sf ../noexec.service etc/systemd/system/multi-user.target.wants/
