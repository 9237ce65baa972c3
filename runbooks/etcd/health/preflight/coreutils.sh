# shellcheck shell=sh

# Rust's coreutils 0.0.30 fail both trials. Every run makes them, so they must take only milliseconds.
broken_tools() { # prints their names
  install -T -m 600 /dev/null "$SESSION/trial" || echo install
  timeout -k 5 0.001 sleep 10
  case $? in 124 | 137) ;; *) echo timeout ;; esac
}
