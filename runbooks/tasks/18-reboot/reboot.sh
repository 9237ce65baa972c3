# shellcheck shell=sh
# Reads whether a machine needs a reboot, and what a reboot would interrupt.

needs_reboot() { # prints yes or no, or the error of dnf
  if [ -e /run/reboot-required ]; then
    echo yes
  elif command -v apt-get >/dev/null; then
    # Without unattended-upgrades, a new Debian kernel does not create that file.
    booted=$(sed -n 's/^btime //p' /proc/stat)
    if [ "$(find /boot/ -maxdepth 1 -type f -name 'vmlinu[xz]-*' -newerct "@$booted")" ]; then echo yes; else echo no; fi
  elif hint=$(dnf -C --disablerepo='*' needs-restarting -r 2>&1); then
    echo no
  else
    # Errors exit with code 1 too.
    case $hint in *'Reboot is required'*) echo yes ;; *) printf '%s\n' "$hint" ;; esac
  fi
}

unfinished_packages() { # prints the packages of a failed or interrupted upgrade
  if command -v apt-get >/dev/null; then
    report=$(dpkg-query -W -f '${db:Status-Abbrev} ${Package}\n') || return
    # The second letter is i for installed, n for not installed, and c if only configuration files are left.
    printf '%s\n' "$report" | awk '$1 !~ /^.[inc]$/ { print $2 }'
  elif command -v dnf >/dev/null && ! report=$(dnf -C --disablerepo='*' check --duplicates); then
    # Errors exit with code 1 too.
    printf '%s\n' "$report" | sed -n 's/ is a duplicate with .*//p' | grep .
  fi
}

broken_boot_files() { # prints the files of the newest kernel and of GRUB that are missing or damaged
  for file in /boot/grub*/grub.cfg; do [ ! -e "$file" ] || [ -s "$file" ] || printf '%s\n' "$file"; done
  [ -e /boot/ ] || return 0
  kernels=$(find /boot/ -maxdepth 1 -type f -name 'vmlinu[xz]-*') || return
  kernel=$(printf '%s\n' "$kernels" | sort -V | tail -n 1)
  [ "$kernel" ] || return 0
  [ -s "$kernel" ] || printf '%s\n' "$kernel"
  # Some machines boot without an initramfs.
  case $(ls /boot/) in
    *initrd.img-*) initramfs=/boot/initrd.img-${kernel##*/vmlinu?-} ;;
    *initramfs-*) initramfs=/boot/initramfs-${kernel##*/vmlinu?-}.img ;;
    *) return 0 ;;
  esac
  if [ ! -s "$initramfs" ]; then
    printf '%s\n' "$initramfs"
  elif [ "$(find "$initramfs" -newerct "@$(sed -n 's/^btime //p' /proc/stat)")" ]; then # unpacking takes seconds
    ! command -v lsinitramfs >/dev/null || lsinitramfs "$initramfs" >/dev/null || printf '%s\n' "$initramfs"
  fi
}

sshd_errors() { # prints why sshd would not start
  errors=$(sshd -t 2>&1) || [ $? = 127 ] || printf '%s\n' "$errors"
}

running_package_manager() { # prints the program that has the lock of dpkg or rpm open for writing
  lock=$(find /proc/[0-9]*/fd -perm -200 \( -lname '/var/lib/dpkg/lock*' -o -lname '/usr/*/.rpm.lock' \
    -o -lname /var/lib/rpm/.rpm.lock \) | head -n 1)
  [ -z "$lock" ] || ignore_missing cat "${lock%/fd/*}/comm"
}

# apt-get's own list "kept back" leaves out an update whose dependency is missing.
kept_back_packages() { # prints the packages whose update an upgrade leaves out, unless they are held
  command -v apt-get >/dev/null || return 0
  apt list --upgradable | sed -n 's,/.*,,p' | grep -vxF -e "$({ pending_upgrades && apt-mark showhold; } | cut -d : -f 1)" || [ $? = 1 ]
}
