# shellcheck shell=sh
# Users, roles and keys. The last line of a list is `complete` on success.

login_error() { # NAME PASSWORD_UPLOAD: prints etcdctl's error, if any
  { etcdctl --user="$1" get x <"$SESSION/$2" >/dev/null; } 2>&1 || :
}

users_and_roles() { # prints `user NAME JSON` and `role NAME JSON`, or etcdctl's error
  for kind in user role; do
    etcdctl "$kind" list >"$SESSION/names" 2>&1 || {
      cat "$SESSION/names"
      return 0
    }
    while read -r name; do
      printf '%s %s %s\n' "$kind" "$name" "$(etcdctl "$kind" get "$name" -w json </dev/null)"
    done <"$SESSION/names"
  done
  echo complete
}

# Reads only one key of /registry/: etcd loads the values even for --keys-only, and Kubernetes can have gigabytes of them.
client_keys() { # prints keys that may belong to Patroni, APISIX or Kubernetes
  {
    etcdctl --command-timeout=10s get --keys-only / /registry/ &&
      etcdctl --command-timeout=10s get --keys-only --limit 1 --prefix /registry/namespaces/ &&
      etcdctl --command-timeout=10s get --keys-only --from-key /registry0 &&
      echo complete || echo incomplete
  } | grep -aE '/(initialize|config|leader)$|^/(apisix|registry)/|/plugin_metadata/|^(in)?complete$'
}
