# Runs a tutorial as it is written, and compares the output that it shows.
#
# Each `sh` block of the page runs. A command must succeed, or exit with the code in its comment: `# exit 5`.
# Any other block is output of the `sh` block before it. `…` stands for any text, and numbers may differ.

# replay PAGE: needs `called NAME` first. The page's default lab gets that name, and questions are answered with --yes.
replay() {
  local blocks=$BATS_TEST_TMPDIR code=0 shown stale
  sed -E "s,npm run lab --,lab --name $LAB,; s,keys/lab/,keys/$LAB/,; s,\bhosts\.yaml,$LAB.&,; s,\bdemo\b,$LAB,g
    s,^(.*[^ ]) +# exit ([0-9]+).*,exits_with \2 \1," "$ROOT/$1" |
    awk -v blocks="$blocks" '
      /^```sh$/ { block = sprintf("%s/%02d", blocks, ++count); to = blocks "/script"; print "exec >" block ".printed 2>&1" >to; next }
      /^```/    { to = to ? "" : block ".shown"; next }
      to        { print >to }'
  export ROOT
  export -f lab npx exits_with
  (cd "$ROOT" && bash -e "$blocks/script" </dev/null 3>&-) || code=$?
  tail -n +1 "$blocks"/*.printed
  [ "$code" = 0 ]
  stale=$(for shown in "$blocks"/*.shown; do not_printed "$shown" "${shown%.shown}.printed"; done)
  [ -z "$stale" ] || { printf '%s shows lines that the run did not print:\n%s\n' "$1" "$stale" && false; }
}

npx() {
  case $* in
    *status.ts* | *--dry-run*) command npx "$@" --hosts "$LAB.hosts.yaml" ;;
    *) command npx "$@" --hosts "$LAB.hosts.yaml" --yes ;;
  esac
}

# exits_with CODE COMMAND…
exits_with() {
  local code=0
  "${@:2}" || code=$?
  [ "$code" = "$1" ]
}

# Removes the differences between two runs, and between a terminal and a log.
comparable() {
  sed -E "s/ --hosts $LAB\.hosts\.yaml//; s/ +[0-9.]+ s$//; s/\b[0-9a-f]{12,16}\b/0/g; s/[0-9]+(\.[0-9]+)*/0/g
    s/[-=─]{3,}/-/g; s/\s+/ /g; s/^ //; s/ $//"
}

# not_printed SHOWN PRINTED: prints the lines of the first file that the second file lacks.
not_printed() {
  local printed line pattern
  printed=$(comparable <"$2" | grep . | tr '\n' ' ')
  while IFS= read -r line; do
    pattern=$(comparable <<<"$line" | sed -E 's/[][*?\\(]/\\&/g; s/ ?… ?/*/g')
    # shellcheck disable=SC2053 # a pattern
    [[ " $printed" == *\ $pattern\ * || -z $pattern || $line == *'[y/N]'* ]] || echo "$line"
  done <"$1"
}
