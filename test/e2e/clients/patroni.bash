# PostgreSQL under Patroni on the new lab hosts pg1 and pg2, with a writer. lab_down removes them. Needs lab.bash.
#
#   @test "…" { patroni_up "$folder"; runbook 04-cluster --yes; not_demoted; }

patroni() { (cd "$ROOT" && node --import tsx test/reliability/clients/patroni-command.ts "$LAB" "$@" 3>&-); }

# patroni_up FOLDER [bookworm|sid]: the folder is like those of 13-client-access. The suite selects Patroni's version
patroni_up() { patroni start "$1" "${2-bookworm}" && date +%s.%3N >"$BATS_FILE_TMPDIR/patroni-since"; }

# Earlier releases of Patroni and etcd need a pause for each restart: see docs/clients.md.
needs_current_patroni() { needs sid patroni 4. && needs_etcd 3.5.18; }

# patroni_update FOLDER: copies the folder again, restarts Patroni, and waits for a leader. Pause Patroni first
patroni_update() { patroni update "$1"; }

patronictl() { on pg1 patronictl -c /etc/patroni "$@"; }

shows_leader() { patronictl list | grep -q Leader; }

# follow_patronictl VERB: runs the patronictl command that the last runbook printed
follow_patronictl() {
  local line
  # shellcheck disable=SC2154 # bats sets it
  line=$(grep -E "^ *patronictl $1" <<<"$output") && eval "$line"
}

# Since patroni_up, no primary was demoted and no write failed. Prints the longest pause.
not_demoted() {
  local impact
  impact=$(patroni impact "$(<"$BATS_FILE_TMPDIR/patroni-since")") || return
  echo "# $BATS_TEST_DESCRIPTION: $impact" >&3
  [[ $impact == 'demotions 0, errors 0,'* ]]
}
