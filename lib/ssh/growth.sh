# shellcheck shell=sh

# A line after the end of the script would become part of the next answer. So the script waits for the end of the loop.
watch_sizes() { # PATTERN...: prints the size of the largest file of each pattern every second, until the script ends
  print_sizes "$@" 2>/dev/null &
  size_watcher=$!
  trap : TERM # after a timeout, the script may still clean up
  trap '{ kill -KILL "$size_watcher" && wait "$size_watcher"; } 2>/dev/null || :' EXIT
}

print_sizes() { # PATTERN...
  exec 9>&- # the last sleep outlives the script, and must not keep the lock
  IFS=''
  while sleep 1 >/dev/null; do
    sizes=''
    for pattern in "$@"; do
      # shellcheck disable=SC2086 # a pattern
      size=$(stat -c %s $pattern | sort -n | tail -n 1)
      sizes="$sizes ${size:-0}"
    done
    kill -0 $$ || break
    printf '%s\n' "@sizes$sizes"
  done
}
