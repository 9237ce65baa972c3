# Replays one section of a guide in the current directory, on a terminal. Load after lab.bash and replay.bash.
#
#   ```sh          commands. Each must succeed, or exit with the code in its comment: `# exit 5`
#   ```text        output of the commands before it. `…` stands for any text, and numbers may differ
#   ```diff        an edit of hosts.yaml
#   ```yaml, ini   a file. Its first line is `# PATH`, or `# PATH on ADDRESS`
#
# The test defines two filters. `in_lab` gives any block the lab's names, and `lab_inventory` adds the lab's settings to hosts.yaml.

# All output so far.
TRANSCRIPT=$BATS_FILE_TMPDIR/transcript

# split_section PAGE HEADING: prints the paths of one file for each block. An empty heading means the whole page
split_section() {
  awk -v heading="$2" -v directory="$(mktemp -dp "$BATS_TEST_TMPDIR")" '
    /^ *```/ { code = !code; indent = index($0, "`"); file = sprintf("%s/%02d.%s", directory, ++count, substr($1, 4)) }
    /^ *```/ { if (code && (inside || heading == "")) print file; next }
    !code && /^#+ / { inside = substr($0, length($1) + 2) == heading }
    code && (inside || heading == "") { print substr($0, indent) >file }' "$ROOT/$1" | grep .
}

# replay_section PAGE HEADING
replay_section() {
  local blocks block screen=$BATS_TEST_TMPDIR/screen
  blocks=$(split_section "$@")
  for block in $blocks; do
    case $block in
      *.sh) on_terminal "$(in_lab <"$block" | sed -E 's/^(.*[^ ]) +# exit ([0-9]+).*/exits_with \2 \1/')" ;;
      *.text) shows "$block" "$screen" ;;
      *.diff) apply_edit "$block" ;;
      *) write_file "$block" ;;
    esac
  done
}

# on_terminal COMMANDS: answers each question with yes, or with the cluster's name
on_terminal() {
  local raw=$BATS_TEST_TMPDIR/raw code=0 answers
  : >"$raw"
  export -f exits_with
  # script never exits while it has a second child. So this shell starts the answers.
  exec {answers}< <(exec 3>&-; answer_questions "$raw")
  TERM=dumb SHELL=bash script -qfec "set -e; stty cols 120; $1" /dev/null >"$raw" <&"$answers" 3>&- || code=$?
  kill $!
  exec {answers}<&-
  tr -d '\r' <"$raw" | tee "$BATS_TEST_TMPDIR/screen" | cat <(echo "\$ $1") - | tee -a "$TRANSCRIPT"
  return "$code"
}

answer_questions() {
  local last answered=0 lines
  while sleep 0.2; do
    lines=$(wc -l <"$1") last=$(tail -n 1 "$1")
    [ "$lines" != "$answered" ] || continue
    case $last in
      *'[y/N] ') echo y && answered=$lines ;;
      'Type main to continue: ') echo main && answered=$lines ;;
    esac
  done
}

# shows SHOWN PRINTED
shows() {
  local stale
  # not_printed skips a line with [y/N], because the tutorials are replayed with --yes.
  stale=$(not_printed <(in_lab <"$1" | sed 's,\[y/N\],…,') "$2")
  [ -z "$stale" ] || { printf 'The page shows lines that were not printed:\n%s\n' "$stale" && false; }
}

# recorded COMMAND…: adds its output to the transcript
recorded() {
  "$@" 2>&1 | tee -a "$TRANSCRIPT"
  return "${PIPESTATUS[0]}"
}

# shows_transcript PAGE [HEADING]: the transcript has each line of output on this page, or in this section
shows_transcript() {
  local blocks block
  blocks=$(split_section "$1" "${2-}" | grep '\.text$')
  for block in $blocks; do shows "$block" "$TRANSCRIPT"; done
}

# The edits apply to the inventory as the page has it.
save_inventory() { tee "$BATS_FILE_TMPDIR/page.yaml" | in_lab | lab_inventory >hosts.yaml; }

apply_edit() {
  local inventory old new
  inventory=$(<"$BATS_FILE_TMPDIR/page.yaml") old=$(sed -n 's/^[ -]//p' "$1") new=$(sed -n 's/^[ +]//p' "$1")
  [[ $inventory == *"$old"* ]] || { printf 'hosts.yaml lacks these lines:\n%s\n' "$old" && return 1; }
  save_inventory <<<"${inventory/"$old"/"$new"}"
}

write_file() {
  local path address
  read -r _ path _ address <"$1"
  if [ "$path" = hosts.yaml ]; then
    save_inventory <"$1"
  elif [ "$address" ]; then
    in_lab <"$1" | bash -c "$(in_lab <<<"ssh admin@$address sudo tee $path")"
  else
    in_lab <"$1" >"$path"
  fi
}
