# shellcheck shell=sh
# Reads kube-apiserver on its node.

is_gone() { # PID...
  for pid; do [ ! -d "/proc/$pid" ] || return; done
}

# Its supervisor starts it again. `crictl stop` sends the same signal.
# Shown as: send SIGTERM to $1, and wait until it has exited
stop_program() { # NAME
  old=$(program_pids "$1")
  # shellcheck disable=SC2086 # a list of numbers
  { [ -z "$old" ] || kill $old 2>/dev/null || :; } && until_ok "the old $1 has exited" is_gone $old
}

# A container can have other files at the same paths. With a single mounted file, it would not see the new file.
sees_directory() { # PID DIRECTORY
  seen=$(stat -Lc %d:%i "/proc/$1/root$2") && [ "$seen" = "$(stat -Lc %d:%i "$2")" ]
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

# The kubelet starts each file whose name does not start with a dot.
manifests_with_etcd() { # DIRECTORY
  for manifest in "$1"/*; do
    [ ! -f "$manifest" ] || grep -lF -e --etcd-servers "$manifest" || [ $? = 1 ] || return
  done
}

has_kubernetes() {
  [ -e /etc/kubernetes/pki ] || command -v kubeadm || command -v k0s || command -v kube-apiserver || return 1
}

# Logs in as kubeadm's admin. The name `kubernetes` is in each serving certificate of kubeadm.
kubernetes_api() { # ADDRESS:PORT PATH [CURL OPTION...]: prints the answer, and then a line with the HTTP status
  config=/etc/kubernetes/super-admin.conf
  [ -f $config ] || config=/etc/kubernetes/admin.conf
  for field in client-certificate client-key; do sed -n "s/^ *$field-data: *//p" $config | head -n 1 | base64 -d; done >"$SESSION/kubernetes.pem"
  sed -n 's/^ *certificate-authority-data: *//p' $config | head -n 1 | base64 -d >"$SESSION/kubernetes-ca.pem"
  server=$1 path=$2
  shift 2
  curl -gsS --noproxy '*' -m 10 -w '\n%{http_code}' --cacert "$SESSION/kubernetes-ca.pem" --cert "$SESSION/kubernetes.pem" \
    --connect-to "kubernetes:443:$server" "$@" "https://kubernetes$path"
}

# Shown as: patch $2 through the API of Kubernetes on $1
patch_kubernetes() { # ADDRESS:PORT PATH PAYLOAD
  kubernetes_api "$1" "$2" -f -o /dev/null -X PATCH -H 'Content-Type: application/merge-patch+json' --data-binary "@$SESSION/$3" >/dev/null
}
