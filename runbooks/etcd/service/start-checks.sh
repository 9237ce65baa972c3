# shellcheck shell=sh

unreadable_by_etcd() { # FILE...: prints the first file that exists, and that the user etcd cannot read
  setpriv --reuid=etcd --regid=etcd --init-groups true 2>/dev/null || return 0
  for file; do
    if [ -e "$file" ] && ! setpriv --reuid=etcd --regid=etcd --init-groups test -r "$file"; then
      printf '%s\n' "$file"
      return
    fi
  done
}
