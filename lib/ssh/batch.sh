# shellcheck shell=sh

# test(1) cannot distinguish a missing file from a failed disk. Only the error message can.
ignore_missing() { # COMMAND...: exits if it fails for any reason other than a missing file
  "$@" 2>"$SESSION/errors" && return
  if [ $? -gt 2 ] || [ ! -s "$SESSION/errors" ]; then die "$1 failed. $(tail -n 1 "$SESSION/errors")"; fi
  while read -r error; do
    case $error in *': No such file'* | *': No such process'* | *': Not a directory'*) ;; *) die "$error" ;; esac
  done <"$SESSION/errors"
}

# Link targets come from find, because each implementation of stat quotes them differently.
describe_files() { # PATH...
  ignore_missing stat -c '%n|%F|%a|%U|%G|%s|%.3Y' -- "$@"
  ignore_missing find "$@" -maxdepth 0 -type l -printf '%p|->|%l\n' -o -type f -size -8193 -exec sha256sum {} +
}

print_texts() { # SEPARATOR PATH...: prints the numbers of the regular files, then a separator and the text of each
  printf '\n%s\n' "$1" >"$SESSION/separator" || return
  shift
  number=0
  for path; do
    shift
    number=$((number + 1))
    if [ -f "$path" ]; then
      printf '%s ' "$number"
      set -- "$@" "$SESSION/separator" "$path"
    elif [ ! -e "$path" ]; then
      set -- "$@" "$path/." # cat reports the cause, and prints nothing if the file appears now
    fi
  done
  ignore_missing cat -- "$@"
}

end_of_read() { # EXIT_CODE SEPARATOR: prints the separator and the last errors of a script, and returns its exit code
  printf '\n%s\n' "$2"
  [ ! -s "$SESSION/read" ] || { head -c -4096 "$SESSION/read" | head -c 1024 && tail -c 4096 "$SESSION/read"; }
  return "$1"
}
