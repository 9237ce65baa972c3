# shellcheck shell=sh
# etcdctl and etcdutl sync a database only at its end. The fsyncs of a member on the same disk then wait for gigabytes.
# The loop ends with the command, even after a kill. It keeps neither the lock (9) nor the caller's output open.
with_steady_sync() { # DIRECTORY COMMAND...: syncs the large files in the directory while the command writes them
  (
    trap : HUP INT TERM # the caller cleans up only after the command has ended
    read -r writer _ </proc/self/stat
    (
      exec >/dev/null 2>&1 8>&- 9>&-
      while sleep 0.05 && kill -0 "$writer"; do
        # dd writes nothing. `sync FILE` of Rust coreutils would sync all file systems.
        find "$1" -type f -size +1M -exec dd if=/dev/null of={} oflag=nofollow conv=nocreat,notrunc,fdatasync \; || :
      done
    ) &
    shift
    "$@"
  )
}
