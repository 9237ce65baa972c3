# shellcheck shell=sh

# A Go program that crashes prints the cause, and then a long stack. last-lines.ts has the same rule.
last_lines() { # COUNT: prints the last lines of its input that are not blank, and not a part of such a stack
  sed -E '/^(goroutine [0-9]+ .*:$|runtime stack:|PC=0x)/,$d; /^$/d' | tail -n "$1"
}
