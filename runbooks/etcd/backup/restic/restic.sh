# shellcheck shell=sh

# Shown as: write $1 (0600 root:root)
put_secret() { # PATH UPLOAD: like put_file, but the script has no checksum
  put_file "$1" 0600 root root "$(sha256_of "$SESSION/$2")" "$2"
}
