# shellcheck shell=sh

# test(1) cannot distinguish a missing file from a failed disk. Only the error message can.
ignore_missing() { # COMMAND...: exits if it fails for any reason other than a missing file
  "$@" 2>"$SESSION/errors" && return
  if [ $? != 1 ] || [ ! -s "$SESSION/errors" ]; then die "$1 failed. $(tail -n 1 "$SESSION/errors")"; fi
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

# For host.output, where a failure usually means "no": `getent passwd etcd || read_failed getent 2`.
read_failed() { # NAME [CODE...]: fails the read with its last errors, unless the last exit code is one of these
  code=$?
  case " $* " in *" $code "*) return "$code" ;; esac
  last_lines 3 <"$SESSION/read" >&5
  printf '%s\n' "$1 exited with code $code" >&5
  exit 125
}
