# shellcheck shell=sh

# Shown as: check that the timer has not rolled back the rules
require_not_rolled_back() { # UNIT SECONDS
  [ -e "$KEPT/$1" ] || die "the rules were not verified within $2 s, so the host rolled them back"
}
