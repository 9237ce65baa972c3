# shellcheck shell=sh
# Reads kube-apiserver on its node.

is_gone() { # PID...
  for pid; do [ ! -d "/proc/$pid" ] || return; done
}

# After a signal, /readyz reports the shutdown, and then its port closes. A process that cannot start exits by itself.
has_no_signal() { # URL [CERTIFICATE KEY]
  case $(readyz_answer "$@") in *'[-]shutdown failed'* | *000) return 1 ;; esac
}

# Its supervisor starts it again. The kubelet or a killed run may have sent the signal, and a second signal would cut all requests.
# Shown as: send SIGTERM to $1 after $2 s, unless it already stops, and wait until it has exited
stop_program() { # NAME SECONDS URL [CERTIFICATE KEY]
  old=$(program_pids "$1") signal_at=$(($(date +%s) + $2))
  awaiting "the old $1 has exited"
  shift 2
  # shellcheck disable=SC2086 # a list of numbers
  until is_gone $old; do
    if [ "$signal_at" ] && [ "$(date +%s)" -ge "$signal_at" ] && has_no_signal "$@"; then
      kill $old 2>/dev/null || :
      signal_at=''
    fi
    pause 0.5
  done
  trap - TERM
}

# The 22nd field of `stat` is the start, in ticks of 10 ms.
seconds_since_start() { # PID: prints nothing if the process has exited
  ignore_missing cat "/proc/$1/stat" /proc/self/stat |
    awk '{ sub(/.*\) /, ""); ticks[NR] = $20 } END { if (NR == 2) print int((ticks[2] - ticks[1]) / 100) }'
}

starts_within() { # SECONDS NAME
  end=$(($(date +%s) + $1))
  until [ "$(program_pids "$2")" ]; do
    [ "$(date +%s)" -lt $end ] || return 1
    pause 0.5
  done
}

# Shown as: wait until $2 has passed for $1 s, so that each load balancer uses this node again
wait_steady() { # SECONDS URL [CERTIFICATE KEY]
  seconds=$1 since=$(date +%s)
  shift
  awaiting "kube-apiserver has been ready for $seconds s, so that each load balancer uses it again"
  until [ $(($(date +%s) - since)) -gt "$seconds" ]; do
    pause 1
    is_ready "$@" >"$SESSION/last" || since=$(date +%s)
  done
  trap - TERM
}

# A container can have other files at the same paths. With a single mounted file, it would not see the new file.
sees_directory() { # PID DIRECTORY
  seen=$(stat -Lc %d:%i "/proc/$1/root$2") && [ "$seen" = "$(stat -Lc %d:%i "$2")" ]
}

readyz_answer() { # URL [CERTIFICATE KEY]: prints the answer, and then the HTTP status. It presents the certificate only after a refusal
  answer=$(curl -gsk --noproxy '*' -m 5 -w '\n%{http_code}' "$1") || :
  case $#:$answer in
    3:*40[13]) curl -gsk --noproxy '*' -m 5 -w '\n%{http_code}' --cert "$2" --key "$3" "$1" || : ;;
    *) printf %s "$answer" ;;
  esac
}

readyz_status() { # URL [CERTIFICATE KEY]
  readyz_answer "$@" | tail -n 1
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
