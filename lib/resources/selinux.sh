# shellcheck shell=sh

selinux_mode() { # prints Enforcing, Permissive or Disabled. Prints nothing on a host without SELinux
  ! command -v getenforce >/dev/null || getenforce
}
