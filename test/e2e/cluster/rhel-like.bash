# is_rhel_like HOST: checks what the inventory's user finds on a host of `lab up --rhel-like`. Needs lab.bash.
is_rhel_like() {
  local user found
  user=$(awk '$1 == "user:" { print $2 }' "$INVENTORY")
  found=$(ssh -F "$LAB_KEYS/config" -o ControlPath=none -o LogLevel=INFO "$user@$1" sh -s "${SUDO_PASSWORD@Q}" 2>&1 <<'END'
echo "${BASH_VERSION:+bash} $(umask)"
sudo -n true 2>&1
echo "$1" | sudo -S -p '' sh -c '
  echo "$(umask) $PATH"
  for path in /tmp /var/tmp /run /dev/shm; do
    cp /bin/true $path && { $path/true 2>/dev/null || echo noexec $path; } && rm $path/true
  done'
END
  )
  diff - <(echo "$found") <<'END'
Authorized uses only. All activity may be monitored and reported.
Welcome bash 0077
sudo: a password is required
0077 /sbin:/bin:/usr/sbin:/usr/bin
noexec /tmp
noexec /var/tmp
noexec /run
noexec /dev/shm
END
}
