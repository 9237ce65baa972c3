# shellcheck shell=sh
# Shows the programs that etcd does not name, such as vip-manager.

# A client chooses its name. JSON escapes its quotes, so each pattern needs the name of a field.
refused_requests() { # SECONDS USER...: prints how many recent requests had no user, or a wrong password for one of these users
  since=$1
  shift
  journalctl -q -u etcd --since "-${since}s" -n 2000 -o cat 2>/dev/null | grep -cF \
    -e '"msg":"cannot find a user for permission check","user-name":""' \
    -e "$(printf '"msg":"invalid password","user-name":"%s"\n' "$@")" || :
}
