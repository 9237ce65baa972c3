# shellcheck shell=sh
# Helps to read millions of keys page by page. Keys are written as in a Go string literal, without its quotes.

# etcd counts all keys of a range, whatever the limit, and delays its writes meanwhile. Five million keys take 0.5 to 2 s.
# So a page ends at "$within\xff", after the keys that begin with $within. That prefix follows the keys that are read.
adapt_range() { # PAGES_LEFT SHORTEST_PREFIX FIRST_KEY LAST_KEY: sets $within after a page
  if [ "$1" = 0 ]; then
    widen_range "$2"
  elif [ "$1" -gt 20 ]; then
    narrow_range "$(printf %.300s "$3")" "$(printf %.300s "$4")"
  fi
}

widen_range() { # SHORTEST_PREFIX
  case ${within#"$1"} in '') ;; *\\x??) within=${within%????} ;; *) within=${within%?} ;; esac
}

# The range must still end after the last key, so the prefix never stops before a byte 0xff.
narrow_range() { # FIRST_KEY LAST_KEY: adds one byte of the last key to $within, and all bytes that both keys share
  rest=${2#"$within"} least=$within
  [ "$rest" != "$2" ] || [ -z "$within" ] || return 0
  while [ ${#within} -lt 200 ]; do
    case $rest in
      \\x*) after=${rest#????} ;;
      '' | \\* | [!\ -~]*) return 0 ;;
      *) after=${rest#?} ;;
    esac
    case $after in \\xff*) return 0 ;; esac
    case $1 in "${2%"$after"}"*) ;; *) [ "$within" = "$least" ] || return 0 ;; esac
    within=${2%"$after"} rest=$after
  done
}

start_clock() {
  read -r started _ </proc/uptime
  started=${started%.*} reported=0
}

# The first pages are slow, so the estimate waits for ten seconds.
report_keys() { # DONE TOTAL: prints a line at most once a second after start_clock
  read -r now _ </proc/uptime
  elapsed=$((${now%.*} - started))
  [ "$elapsed" -gt "$reported" ] && [ "$1" -gt 0 ] && [ "$1" -lt "$2" ] || return 0
  reported=$elapsed estimate=''
  [ "$elapsed" -lt 10 ] || estimate=", about $((elapsed * ($2 - $1) / $1 / 60 + 1)) min left"
  printf '%s\n' "read $1 of $2 keys$estimate"
}
