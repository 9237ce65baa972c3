# Compares the files on a lab's hosts with docs/hosts.md. Needs lab.bash.

start_recording_files() { on "$1" touch /run/recording; } # HOST

changed_files() { on "$1" find / -xdev -ignore_readdir_race ! -type d -cnewer /run/recording; } # HOST

# The files of new packages. dpkg lists /usr/lib as /lib.
packaged_files() { # HOST
  on "$1" find /var/lib/dpkg/info -name '*.list' -cnewer /run/recording -exec sed 'p; s,^,/usr,' {} +
}

# Filters out what apt, dpkg, package scripts, useradd and systemd write for their own use.
without_system_files() {
  grep -vE -e '^/var/(cache|lib|log)/(apt|debconf|dpkg|haproxy|journal|ldconfig|systemd)[/.]' \
    -e '^/etc/(ld\.so\.cache|(passwd|shadow|group|gshadow)-|rc.\.d/.*|systemd/system/.*\.wants/.*)$'
}

# The paths under "Every host" and HEADING, as patterns for grep -x. A directory includes its files.
documented_files() { # HEADING
  awk -F '|' -v heading="## $1" '/^#/ { wanted = $0 == heading || $0 == "## Every host" } wanted { print $2 }' "$ROOT/docs/hosts.md" |
    grep -o '/[^`]*' | sed 's,\.,\\.,g; s,<[a-z]*>,[^/]*,g; s,/$,/.*,'
}

# Prints one line for each difference between the page and the hosts.
compare_with_page() { # HEADING HOST…
  local changed packaged host pattern
  changed=$(for host in "${@:2}"; do changed_files "$host"; done | sort -u)
  packaged=$(packaged_files "$2")
  without_system_files <<<"$changed" | grep -vxFf <(echo "$packaged") | grep -vxf <(documented_files "$1") |
    sed 's/^/not on the page: /'
  documented_files "$1" | while read -r pattern; do
    grep -qx "$pattern" <<<"$changed" || echo "not on a host: $pattern"
  done
}
