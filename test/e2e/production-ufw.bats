#!/usr/bin/env bats
# The life of examples/production.yaml, with ufw instead of nftables.

# bats file_tags=thorough
load cluster/include.bash

include production.bats

firewall_tool() { echo ufw; }

@test "ufw was the firewall, and is uninstalled again" {
  at "$(first_member)" grep -q ' status installed ufw:' /var/log/dpkg.log
  at "$(first_member)" test ! -e /usr/sbin/ufw
}
