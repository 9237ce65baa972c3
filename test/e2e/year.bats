#!/usr/bin/env bats
# Runs every command in the second part of docs/onboarding.md.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash

setup_file() { called e2e-year; }

teardown_file() { lab_down; }

# commands: prints the page's `sh` blocks, adapted to this lab
commands() {
  sed -n '/^# A year in an afternoon/,$p' "$ROOT/docs/onboarding.md" |
    sed -n '/^```sh$/,/^```$/{/^```/!{s/tutorial/e2e-year/g;p;};}'
}

# The page's helpers, without questions.
rb() {
  local yes=--yes
  case "$* " in *--dry-run* | 16-*) yes= ;; esac
  # shellcheck disable=SC2086 # one word or none
  runbook "$@" $yes
}

on() { npm run -s lab -- ssh --name "$LAB" "$@"; }

@test "every command of the year works as it is written" {
  cd "$ROOT"
  [ "$(commands | wc -l)" -gt 20 ]
  while read -r line <&4; do
    echo "\$ $line"
    code=0
    eval "$line" 4<&- || code=$?
    case $line in
      *--dry-run*) [ "$code" = 10 ] ;;
      *) [ "$code" = 0 ] ;;
    esac
  done 4< <(commands)
}
