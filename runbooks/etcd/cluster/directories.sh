# shellcheck shell=sh

unreadable_by_etcd() { # PATH...: prints the first file that the user etcd cannot read, or directory that it cannot enter
  setpriv --reuid=etcd --regid=etcd --init-groups true 2>/dev/null || return 0
  for file; do
    if [ -d "$file" ]; then right=-x; else right=-r; fi
    if [ -e "$file" ] && ! setpriv --reuid=etcd --regid=etcd --init-groups test "$right" "$file"; then
      printf '%s\n' "$file"
      return
    fi
  done
}
