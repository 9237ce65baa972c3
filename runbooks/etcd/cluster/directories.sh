# shellcheck shell=sh

unreadable_by_etcd() { # PATH...: prints the first file that the user etcd cannot read, or directory that it cannot enter
  # Before the first start, the account may not exist.
  { getent passwd etcd && getent group etcd; } >/dev/null || case $? in 2) return 0 ;; *) return 2 ;; esac
  setpriv --reuid=etcd --regid=etcd --init-groups true || return
  for file; do
    if [ -d "$file" ]; then right=-x; else right=-r; fi
    if [ -e "$file" ] && ! setpriv --reuid=etcd --regid=etcd --init-groups test "$right" "$file"; then
      printf '%s\n' "$file"
      return
    fi
  done
}
