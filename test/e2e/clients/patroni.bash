# PostgreSQL under Patroni on the new lab hosts pg1 and pg2, with a writer. lab_down removes them. Needs lab.bash.
#
#   @test "…" { patroni_up "$folder"; runbook 04-cluster --yes; not_demoted; }

patroni() { (cd "$ROOT" && node test/reliability/clients/patroni-command.ts "$LAB" "$@" 3>&-); }

# patroni_up FOLDER [bookworm|sid]: the folder is like those of 13-client-access. The suite selects Patroni's version
patroni_up() { patroni start "$1" "${2-bookworm}" && date +%s.%3N >"$BATS_FILE_TMPDIR/patroni-since"; }

# Earlier releases of Patroni and etcd need a pause for each restart: see docs/patroni.md.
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

on_node() { on "$1" env PATRONICTL_CONFIG_FILE=/etc/patroni sh -c "$2" </dev/null; }
shows_as_leader() { on_node "$1" "$2" | grep -E "$1 .* Leader +\| running"; }
shows_pause() { on_node "$1" "$2" | grep 'Maintenance mode: on'; }
leads_or_is_paused() { shows_as_leader "$@" || shows_pause "$@"; }

# follow_steps HEADING: runs each command of this warning in $output, where and when the sentence above it prescribes.
# shellcheck disable=SC2154 # the test sets primary and replica to the names of the nodes
follow_steps() {
  local line sentence='' host check units
  [[ $output == *"$1"* ]]
  while read -r -u 4 line; do
    if ! [[ $line =~ ^(ssh|systemctl|timeout|patronictl)\  ]]; then
      sentence+=" $line"
      continue
    fi
    echo "following:$sentence $line"
    case $sentence in
      *'n each other node:') host=$replica ;;
      *'n the last primary:') host=$primary ;;
    esac
    case $sentence in
      *'its unit stopped:')
        units=$(on_node "$host" "$line")
        [[ $units != *running* ]]
        ;;
      *'as the leader:') check=$line && eventually 120 leads_or_is_paused "$host" "$check" ;;
      *'Maintenance mode: on'*)
        if shows_pause "$host" "$check"; then on_node "$host" "$line"; fi
        eventually 120 shows_as_leader "$host" "$check"
        ;;
      *) if [[ $line == ssh* ]]; then bash -c "$line" </dev/null; else on_node "$host" "$line"; fi ;;
    esac
    sentence=''
  done 4< <(awk -v heading="$1" 'found && !/^    / { exit } found; index($0, heading) { found = 1 }' <<<"$output")
}
