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
