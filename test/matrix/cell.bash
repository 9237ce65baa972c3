# Creates a lab for MATRIX_VERSION and MATRIX_IMAGE. The part of a test's name before the colon is its column.

load ../e2e/cluster/lab.bash
load ../e2e/cluster/checks.bash
load ../e2e/cluster/cluster.bash

# cell_up KIND [FLAG…]: creates the lab
cell_up() {
  local user=root
  [ "$MATRIX_IMAGE" != testing ] || user=ubuntu # so that runbooks use sudo-rs
  lab_up "matrix-$1-${MATRIX_VERSION//./-}-$MATRIX_IMAGE" --image "$MATRIX_IMAGE" --etcd "$MATRIX_VERSION" --user "$user" "${@:2}"
}

# on HOST COMMAND…: as in lab.bash, but always as root
on() {
  local host=$1
  shift
  ssh -F "$LAB_KEYS/config" "$host" "sudo ${*@Q}"
}

# told COLUMN WORDS…: adds a note to the result
told() { echo "# $1: ${*:2}" >&3; }

# all_run_it: every member serves, and runs MATRIX_VERSION
all_run_it() {
  all_serve || return
  local member
  for member in $MEMBERS; do
    # shellcheck disable=SC2016 # expands over there
    [ "$(on "$member" sh -c '"$(readlink /proc/$(systemctl show -p MainPID --value etcd)/exe)" --version | head -n 1')" = \
      "etcd Version: $MATRIX_VERSION" ] || return
  done
}
