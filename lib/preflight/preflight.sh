# shellcheck shell=sh

nearest_existing() { # PATH: sets $existing to the path, or to its nearest parent that exists
  existing=$1
  until [ -e "$existing" ]; do existing=${existing%/*} existing=${existing:-/}; done
}

free_space() { # PATH...: prints a header, then one line for each path
  for path; do
    nearest_existing "$path"
    shift
    set -- "$@" "$existing"
  done
  df -k --output=avail,itotal,iavail,target -- "$@"
}

# Syncs each block, like etcd's WAL. The file is unlinked before the first write, so a kill leaves nothing behind.
test_fsync() ( # DIRECTORY WRITES: prints dd's report and "synced", or an error
  nearest_existing "$1"
  probe=$existing/.etcd-runbooks-probe.$$
  trap 'rm -f "$probe"' EXIT
  exec 2>&1
  exec 3>"$probe"
  rm -f "$probe"
  dd if=/dev/zero of=/proc/self/fd/3 bs=4096 count="$2" oflag=dsync conv=notrunc && echo synced
)

filtered_ports() { # ADDRESS/PORT...: prints those that neither accept nor refuse a connection within 3 s
  command -v bash >/dev/null || return 0
  # shellcheck disable=SC2016 # expands in bash, which writes whole lines
  answers=$(timeout 3 bash -c 'for to; do (exec 3<>"/dev/tcp/$to" && echo "/$to: open") & done; wait' bash "$@" 2>&1) || :
  for to; do
    case $answers in *"/$to: open"* | *"/$to: Connection refused"*) ;; *) echo "$to" ;; esac
  done
}
