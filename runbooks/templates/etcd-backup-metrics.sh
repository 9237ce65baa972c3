#!/bin/sh
# Managed by etcd-runbooks. A change made here is undone by the next run.
# {% # Each value is quoted for the shell. Such as demo, etcd1, /var/backups/etcd/demo and /var/lib/prometheus/node-exporter. %}
CLUSTER={{cluster}}
MEMBER={{member}}
DIRECTORY={{directory}}
TEXTFILES={{textfiles}}
SSL=/etc/etcd/ssl
COPY_STATE=/var/lib/etcd-backup-copy

# Writes the times of the last backup, of its last copy and of each certificate's expiry, for node_exporter's textfile
# collector. Both backup services run this when they end. After a failure, the time of the last good backup stays.
# Usage: etcd-backup-metrics    as root. It does nothing if the textfile directory does not exist
#
# Exit codes: 0 done; 1 unexpected error; 2 the path of the textfile directory has a link
set -eu
LC_ALL=C
export LC_ALL

# Prints when the first certificate of a file expires, in seconds since 1970. Not every host has openssl, so this searches
# the DER bytes for two consecutive times. The second time is notAfter (RFC 5280, Validity).
expiry_of() { # FILE
  expiry=$(sed -n '/-BEGIN/,/-END/{/-END/q;/-BEGIN/!p;}' "$1" | base64 -d | od -An -vtx1 | tr -d ' \n' | sed -E '
    s/.*5a1[78]0[df]((3[0-9]){12,14})5a.*/\1/; s/3(.)/\1/g
    s/^.{12}$/20&/; s/^(....)(..)(..)(..)(..)(..)$/\1-\2-\3 \4:\5:\6/')
  date -ud "${expiry:?}" +%s
}

# Another user may control the textfile directory. So the file is new, has its final mode, and is then only renamed.
publish() { # NAME: writes the standard input to the current directory
  rm -f ".$1.$$"
  (umask 022 && dd of=".$1.$$" conv=excl status=none)
  mv -fT ".$1.$$" "$1"
}

cd -P "$TEXTFILES" 2>/dev/null || exit 0
[ "$PWD" = "$TEXTFILES" ] || {
  printf 'etcd-backup-metrics: %s\n' "$TEXTFILES leads to $PWD. Set monitoring.textfiles to a path without links" >&2
  exit 2
}
# Prometheus renames the label cluster if the job of node_exporter has it too.
labels="cluster=\"$CLUSTER\",etcd_cluster=\"$CLUSTER\",member=\"$MEMBER\""

saved=0
for file in "$DIRECTORY/$CLUSTER-$MEMBER"-*.json; do
  if [ -e "$file" ] && [ "$(date -r "$file" +%s)" -le "$(date +%s)" ]; then saved=$(date -r "$file" +%s); fi
done
{
  printf '%s\n' "etcd_backup_last_success_timestamp_seconds{$labels} $saved"
  for file in server/tls.crt peer/tls.crt client/tls.crt client-ca.crt peer-ca.crt; do
    expiry=$(expiry_of "$SSL/$file" 2>/dev/null) || continue
    printf '%s\n' "etcd_certificate_not_after_timestamp_seconds{$labels,certificate=\"$file\"} $expiry"
  done
} | publish etcd.prom

# etcd-backup-copy writes this file, as one line of JSON.
[ -e "$COPY_STATE/copied" ] || exit 0
at=$(sed -n 's/.*"at":"\([^"]*\)".*/\1/p' "$COPY_STATE/copied")
printf '%s\n' "etcd_backup_last_copy_timestamp_seconds{$labels} $(date -d "${at:-@0}" +%s)" | publish etcd-backup-copy.prom
