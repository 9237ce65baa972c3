#!/bin/sh
# Managed by etcd-runbooks. A change made here is undone by the next run.
# Loads the managed firewall rules, and rolls back a change that was not verified.
# Usage: etcd-firewall load | check | rollback | boot      as root
# The rules are in firewall.nft or firewall.ufw. Without the file they are removed. Unmanaged rules always stay.
set -eu
umask 022
LC_ALL=C
export LC_ALL

DIRECTORY=/etc/etcd-runbooks
UNIT=etcd-firewall.service
NFT=$DIRECTORY/firewall.nft
UFW=$DIRECTORY/firewall.ufw
# Exists if this script enabled ufw. Then it also disables ufw when the rules are removed.
UFW_WAS_OFF=$DIRECTORY/.ufw-was-off
TABLE='inet etcd_runbooks'
MANAGED=" comment 'etcd-runbooks: "

# {% include '../../lib/steps/rollback.sh' %}

has() { # PROGRAM
  command -v "$1" >/dev/null
}

nft_loaded() {
  # shellcheck disable=SC2086 # two words
  nft -s list table $TABLE 2>/dev/null || :
}

# Loads the file in an empty network namespace, to get the rules in nft's own format.
nft_wanted() {
  # shellcheck disable=SC2016 # expands in the inner shell
  [ ! -e "$NFT" ] || unshare -n sh -c 'nft -f "$1" && nft -s list table $2' sh "$NFT" "$TABLE"
}

load_nft() {
  if [ -e "$NFT" ]; then
    nft -f "$NFT"
  elif has nft && [ "$(nft_loaded)" ]; then
    # shellcheck disable=SC2086 # two words
    nft delete table $TABLE
  fi
}

check_nft() {
  if has nft && [ "$(nft_loaded)" != "$(nft_wanted)" ]; then echo 'the rules in nftables differ from the file'; fi
}

ufw_wanted() {
  [ ! -e "$UFW" ] || grep -v '^#' "$UFW" || :
}

ufw_loaded() {
  ufw show added | sed -n 's/^ufw //p'
}

strip_comments() { # ufw ignores comments when it compares rules
  sed "s/ comment '.*'\$//"
}

# An equal unmanaged rule counts as present, and for ssh also a stricter rule. The managed rule would replace it.
has_unmanaged() { # RULE
  traffic=$(printf '%s\n' "${1#allow }" | strip_comments)
  port=${traffic%/tcp} pattern="allow $traffic"
  case $1 in *"${MANAGED}ssh"*) pattern="(allow|limit|deny|reject)( log| log-all)? $traffic" ;; esac
  # Once ufw is on, the operator may allow ssh from fewer sources.
  if [ -e "$UFW_WAS_OFF" ] && [ "${1##*: }" = "ssh'" ]; then
    [ "$port" != 22 ] || port='(22|OpenSSH)'
    pattern="$pattern|(allow|limit)( log| log-all)?(( in .*| from .*)? to [^ ]+ (port|app))? $port(/tcp| proto tcp)?"
  fi
  printf '%s\n' "$rules" | grep -vF "$MANAGED" | strip_comments | grep -qxE -e "$pattern"
}

ufw_missing() {
  rules=$(ufw_loaded)
  ufw_wanted | while IFS= read -r rule; do
    printf '%s\n' "$rules" | grep -qxF -e "$rule" || has_unmanaged "$rule" || printf '%s\n' "$rule"
  done
}

ufw_obsolete() { # managed rules that are not in the file
  rules=$(ufw_loaded)
  printf '%s\n' "$rules" | grep -F "$MANAGED" | strip_comments | grep -vxF -e "$(ufw_wanted | strip_comments)" || :
}

ufw_is_active() {
  ufw status | grep -q '^Status: active'
}

ufw_each() { # [delete]: reads shell-quoted rules from stdin
  while IFS= read -r rule; do eval "ufw $* $rule" >/dev/null </dev/null; done
}

load_ufw() {
  has ufw || return 0
  if [ ! -e "$UFW" ] && [ -e "$UFW_WAS_OFF" ]; then
    # This comes first, because ufw would block ssh without the rules.
    ufw --force disable >/dev/null
    rm -f "$UFW_WAS_OFF"
  fi
  ufw_missing | ufw_each
  if [ -e "$UFW" ] && ! ufw_is_active; then
    : >"$UFW_WAS_OFF"
    ufw --force enable >/dev/null
  fi
  ufw_obsolete | ufw_each delete
}

check_ufw() {
  has ufw || return 0
  [ ! -e "$UFW" ] || ufw_is_active || echo 'ufw is off'
  ufw_missing | strip_comments | sed 's/^/ufw has no rule: /'
  ufw_obsolete | sed 's/^/ufw still has the rule: /'
}

load() {
  load_nft
  load_ufw
}

roll_back_rules() {
  [ -e "$KEPT/$UNIT" ] || return 0
  echo 'etcd-firewall: the change was not verified, so it is rolled back' >&2
  roll_back "$UNIT"
  load
  forget_old "$UNIT"
}

# The timer may fire while a run loads rules.
mkdir -p /run/etcd-runbooks
exec 8>/run/etcd-runbooks/firewall.lock
flock 8

case ${1-} in
  check)
    check_nft
    check_ufw
    ;;
  load) load ;;
  rollback) roll_back_rules ;;
  boot)
    # A reboot removes the timer. If the timer exists, a run is still verifying its change.
    systemctl -q is-active etcd-firewall-rollback.timer || roll_back_rules
    load_nft # ufw loads its own rules
    ;;
  *)
    echo 'usage: etcd-firewall load | check | rollback | boot' >&2
    exit 2
    ;;
esac
