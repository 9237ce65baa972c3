#!/usr/bin/env bats
# The life cycle with Rust's coreutils and sudo-rs. Debian testing imitates Ubuntu, which has them since 25.10.

# bats file_tags=thorough
load cluster/include.bash

@test "the hosts have Rust's coreutils, and a sudo-rs that needs a password" {
  for tool in cat dd install stat sync timeout; do each sh -c "$tool --version | grep uutils"; done
  each sh -c 'sudo --version 2>&1 | grep sudo-rs'
  SUDO_PASSWORD=wrong run -3 runbook 00-preflight
  echo "# $(on etcd1 sh -c 'install --version; sudo --version 2>&1' | xargs)" >&3
}

include life-cycle.bats

create_lab() { needs testing rust-coreutils && lab_up_with_sudo "$@" --image testing; }
