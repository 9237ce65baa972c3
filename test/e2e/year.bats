#!/usr/bin/env bats
# Replays docs/tutorial-operations.md.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/replay.bash

setup_file() { called e2e-year; }

teardown_file() { lab_down; }

@test 'every command of the year works as it is written, and prints what it shows' {
  replay docs/tutorial-operations.md
}
