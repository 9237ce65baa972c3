# shellcheck shell=sh
# Reads Patroni and vip-manager, on the members and on their nodes.

# A client chooses its name. JSON escapes its quotes, so each pattern needs the name of a field.
refused_requests() { # SECONDS USER...: prints how many recent requests had no user, or a wrong password for one of these users
  since=$1
  shift
  journalctl -q -u etcd --since "-${since}s" -n 2000 -o cat | grep -cF \
    -e '"msg":"cannot find a user for permission check","user-name":""' \
    -e "$(printf '"msg":"invalid password","user-name":"%s"\n' "$@")" || [ $? = 1 ]
}

# A client also chooses its values. So this stops after 15 seconds or 8 MB, and cuts each line at 200 kB.
patroni_values() { # PREFIXES ETCDCTL...: prints two lines of JSON for each line of PREFIXES: config and members
  prefixes=$1
  shift
  read -r began _ </proc/uptime
  printf '%s\n' "$prefixes" | while IFS= read -r prefix; do
    read -r now _ </proc/uptime
    [ $((${now%.*} - ${began%.*})) -lt 15 ] || break
    printf '%s\n' "$("$@" get "${prefix}config" -w json </dev/null 2>&1 | head -c 200000 | tail -n 1)" \
      "$("$@" get --prefix "${prefix}members/" --limit=100 -w json </dev/null 2>&1 | head -c 200000 | tail -n 1)"
  done | head -c 8000000
}

has_database() { # DATA_DIRECTORY CONFIG_DIRECTORY
  [ -f "$1/PG_VERSION" ] && [ -f "$2/postgresql.conf" ]
}

upstream_of() { # DATA_DIRECTORY CONFIG_DIRECTORY: prints the host that a replica streams from
  has_database "$@" || return 0
  # A promoted node keeps its primary_conninfo until it restarts.
  [ -f "$1/standby.signal" ] || [ -f "$1/recovery.conf" ] || return 0
  for path in "$2/postgresql.conf" "$1/recovery.conf"; do
    [ ! -f "$path" ] || sed -nE "s/^primary_conninfo *=.*[' ]host=([^' ]+).*/\1/p" "$path" || return
  done
}

# Shown as: wait until $1 has stayed up for 3 s, or has failed again
wait_settled() { # UNIT
  (wait_stable "$1") >/dev/null 2>&1 || :
}

# patronictl repeats a refused login forever, if etcd's answer lacks the field `error`, as in Debian's 3.5.16. Only its log shows that.
# Shown as: check that $2 reaches etcd with $3, as the user $1
list_patroni() { # USER PATRONICTL CONFIG
  # `kill 0` ends the process group that timeout has created.
  # shellcheck disable=SC2016 # expands in the inner shell
  runuser -u "$1" -- timeout 60 sh -c '{ PATRONI_LOG_LEVEL=INFO "$1" -c "$2" list >/dev/null; printf "exit %s\n" $?; } 2>&1 |
    while IFS= read -r line; do
      case ${last-}$line in *"Trying to authenticate"*"waiting on etcd") echo "etcd refuses its login" && kill 0 ;; esac
      printf "%s\n" "$line"
      last=$line
    done' - "$2" "$3" >"$SESSION/out" 2>&1 </dev/null || :
  [ "$(tail -n 1 "$SESSION/out")" = 'exit 0' ] || die_with_output "patronictl does not reach etcd with $3"
}
