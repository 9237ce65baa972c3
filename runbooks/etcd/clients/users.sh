# shellcheck shell=sh
# Reads users and roles, and tests logins.

# Each user, each role and each login costs an etcdctl process. So the member remembers the answers, in memory.
# They count only while the first line of this file is the current `auth_version`: see docs/decisions/027.
USERS_RECORD=/run/etcd-runbooks/users

# Each change of a user, a role or a password raises the revision. A restore can repeat a revision, but in a new process.
# The list went through the raft log, so this member has applied all earlier changes. etcd 3.4 has these metrics too.
auth_version() { # METRICS_PORT USER_LIST: prints one line, or fails
  header=${2%%\}*}
  term=${header##*\"raft_term\":} id=${header##*\"member_id\":}
  id=$(printf %x "${id%%,*}" 2>/dev/null) || return
  page=$(metrics "$1" '/^etcd_debugging_auth_revision /p; /^etcd_server_id{.*} 1$/p; /^process_start_time_seconds /p' 2>/dev/null | tr '\n' ' ')
  # Another etcd on this host can have the metrics port.
  case "$page$term" in
    'etcd_debugging_auth_revision '[1-9]*" etcd_server_id{server_id=\"$id\"} 1 process_start_time_seconds "[1-9]*' '[1-9]*)
      printf '%sterm %s\n' "$page" "$term"
      ;;
    *) return 1 ;;
  esac
}

# The whole file is replaced, so two runs at the same time cannot mix their versions.
remember() { # LINES...: the first line is a version from before the answers. A failure only costs time
  { printf '%s\n' "$@" >"$SESSION/users-record" && mv -f "$SESSION/users-record" "$USERS_RECORD"; } 2>/dev/null || :
}

# etcd denies a permission only after a login. While authentication is off, it accepts every password.
login_error() { # NAME [PASSWORD_UPLOAD [PROOF]]: prints etcdctl's error, or nothing after a success. Without an upload, the password is wrong
  known=$([ $# != 3 ] || cat "$USERS_RECORD" 2>/dev/null) || known=''
  error=$(
    if [ $# = 1 ]; then echo no-such-password; else cat "$SESSION/$2"; fi |
      { etcdctl --user="$1" get x >/dev/null; } 2>&1
  ) && error='' || error=${error:-etcdctl exited with code $?}
  case $error in *'etcdserver: permission denied'*) [ -z "$known" ] || remember "$known" "login $3" ;; esac
  printf '%s\n' "$error"
}

# While authentication is off, a client can create any name. In the JSON, none can forge a line.
list_all() { # user|role: writes the JSON, or etcdctl's error
  kind=$1
  etcdctl "$kind" list -w json >"$SESSION/$kind-list" 2>&1
}

get_new() { # user|role LIST KNOWN_LINES NAME...: prints `user NAME JSON` for each name that is not known, or fails with the error
  kind=$1 list=$2 known=$3
  shift 3
  for name; do
    # JSON may escape an unusual character.
    case $name in *\{*) continue ;; *[!A-Za-z0-9_.@+-]*) ;; *) case $list in *\""$name"\"*) ;; *) continue ;; esac ;; esac
    case $known in *"
$kind $name {"*) continue ;; esac
    if etcdctl "$kind" get -w json -- "$name" </dev/null >"$SESSION/$kind" 2>"$SESSION/$kind-error" && IFS= read -r json <"$SESSION/$kind"; then
      printf '%s %s %s\n' "$kind" "$name" "$json" || return
    elif ! grep -q "$kind name not found" "$SESSION/$kind-error"; then
      cat "$SESSION/$kind-error"
      return 1
    fi
  done
}

print_details() { # METRICS_PORT USER_LIST ROLE_LIST NAME...: also prints all that is remembered
  version=$(auth_version "$1" "$2") || version=''
  users=$2 roles=$3 failed=''
  shift 3
  known=$([ -z "$version" ] || cat "$USERS_RECORD" 2>/dev/null) || known=''
  case $known in "$version
"*) ;; *) known=$version ;; esac
  get_new role "$roles" "$known" "$@" >"$SESSION/new-role" &
  get_new user "$users" "$known" "$@" >"$SESSION/new-user" || failed=user
  wait $! || failed=role
  [ -z "$failed" ] || { cat "$SESSION/new-$failed"; return 1; }
  new=$(cat "$SESSION/new-user" "$SESSION/new-role") || return
  [ -z "$version" ] || [ -z "$new" ] || remember "$known" "$new"
  printf '%s\n' "$known" ${new:+"$new"}
}

# Prints `users JSON` and `roles JSON`, and the details of these names.
users_and_roles() { # METRICS_PORT [NAME...]: the last line is `complete`, or etcdctl's error
  metrics_port=$1 failed=''
  shift
  list_all role &
  list_all user || failed=user
  wait $! || failed=role
  [ -z "$failed" ] || { cat "$SESSION/$failed-list"; return; }
  users=$(tail -n 1 "$SESSION/user-list") roles=$(tail -n 1 "$SESSION/role-list")
  printf '%s\n' "users $users" "roles $roles"
  [ $# = 0 ] || print_details "$metrics_port" "$users" "$roles" "$@" || return 0
  echo complete
}
