# shellcheck shell=sh
# Reads kube-apiserver on its node.

is_gone() { # PID...
  for pid; do [ ! -d "/proc/$pid" ] || return; done
}

# A container can have other files at the same paths. With a single mounted file, it would not see the new file.
sees_directory() { # PID DIRECTORY
  [ "$(stat -Lc %d:%i "/proc/$1/root$2")" = "$(stat -Lc %d:%i "$2")" ]
}

readyz_status() { # URL [CERTIFICATE KEY]: prints the HTTP status. It presents the certificate only after a refusal
  code=$(curl -gsk --noproxy '*' -m 5 -o /dev/null -w '%{http_code}' "$1") || :
  case $#:$code in
    3:40[13]) curl -gsk --noproxy '*' -m 5 -o /dev/null -w '%{http_code}' --cert "$2" --key "$3" "$1" || : ;;
    *) printf %s "$code" ;;
  esac
}

is_ready() { # URL [CERTIFICATE KEY]
  code=$(readyz_status "$@")
  printf '%s answers %s\n' "$1" "$code"
  [ "$code" = 200 ]
}
