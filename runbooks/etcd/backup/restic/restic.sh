# shellcheck shell=sh

reset_copy_service() { # UNIT RECORD: earlier results do not apply to new credentials
  systemctl stop "$1" 2>/dev/null || :
  systemctl reset-failed "$1" 2>/dev/null || :
  rm -f "$2"
}

put_secret() { # PATH UPLOAD: like put_file, but the script has no checksum
  put_file "$1" 0600 root root "$(sha256_of "$SESSION/$2")" "$2"
}
