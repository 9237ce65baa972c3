#!/usr/bin/env bats
# The life cycle on Debian 13, with etcd from packages. It starts with Debian 12's packages, as after an upgrade of Debian.

# bats file_tags=thorough
load cluster/include.bash
load cluster/packages.bash

ETCD_RUNBOOKS_ETCD=3.5.16
include life-cycle.bats

create_lab() {
  lab_up_with_sudo "$@" --image trixie
  offer_from bookworm etcd-server etcd-client
}
adapt_lab() { install_from_package; }

@test "the members ran Debian 13's packages, which stay installed without their hold" {
  each grep '^13\.' /etc/debian_version
  each sh -c 'journalctl -q -o cat _EXE=/usr/bin/etcd | grep -qF 3.5.16'
  each sh -c 'dpkg -l etcd-server | grep -E "^ii +etcd-server +3\.5\.16"'
}
