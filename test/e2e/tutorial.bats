#!/usr/bin/env bats
# Replays docs/onboarding.md and docs/tutorial-tls-migration.md.

# bats file_tags=thorough
bats_require_minimum_version 1.5.0
load cluster/lab.bash
load cluster/replay.bash

setup_file() { called e2e-tutorial; }

teardown_file() { lab_down; }

@test 'the first tutorial works as it is written, and prints what it shows' {
  replay docs/onboarding.md
}

@test 'the migration to TLS works as it is written, and prints what it shows' {
  replay docs/tutorial-tls-migration.md
}
