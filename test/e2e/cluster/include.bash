# include FILE: adds the tests and functions of another bats file at this place. Later functions replace the file's own.
include() {
  # `load` cannot read "@test". The translation keeps the line numbers.
  local translated=$BATS_RUN_TMPDIR/$1
  [ -e "$translated" ] || "$BATS_LIBEXEC/bats-preprocess" "$BATS_TEST_DIRNAME/$1" >"$translated"
  load "$translated"
}
