# shellcheck shell=sh

# Prints the scheme of a member's client port, its status and its member list. Or prints `none` and the error of etcdctl.
query_endpoint() { # URL
  scheme=none reply='' tls_error='' first_error=''
  order='http https'
  if uses_tls; then order='https http'; fi
  # The inventory may have a port that the member does not have yet.
  etcd_listens "${1##*:}" || set -- "${1%:*}:$(own_port)"
  if etcd_listens "${1##*:}"; then
    for candidate in $order; do
      [ "$candidate" = http ] || [ -s /etc/etcd/ssl/client-ca.crt ] || continue
      if reply=$(etcdctl_over "$candidate" "$1" --command-timeout=4s endpoint status -w json 2>&1); then
        scheme=$candidate
        break
      fi
      first_error=${first_error:-$reply}
      # A rejected certificate explains more than the error of the other scheme.
      case $reply in
        *'first record does not look like'*) ;;
        *'tls: '* | *'x509: '* | *'client preface'*) tls_error=${tls_error:-$reply} ;;
      esac
    done
    [ "$scheme" != none ] || reply=${tls_error:-$first_error}
  fi
  printf '%s\n' "$scheme" "$reply"
  # Without a leader, the next commands would only time out.
  case $scheme/$reply in none/* | *'no leader'*) return 0 ;; esac
  etcdctl_over "$scheme" "$1" member list -w json
  # Before etcd 3.5, `member list` is not a linearizable read.
  case $reply in *'"version":"3.4.'*) etcdctl_over "$scheme" "$1" endpoint health -w json ;; esac
  :
}
