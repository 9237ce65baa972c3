# shellcheck shell=sh
# Reads the signs of a slow member in its log. Clients choose keys in it. JSON escapes their quotes, so each pattern needs the name of a field.

# A leader with a slow disk logs 900 lines a minute.
slowness_in_log() { # UNIT: prints `TIME SIGN [TERM]` for the last 15 minutes, the newest line first
  newest_json_lines 30000 -u "$1" --since -15min | sed -nE '
    /"msg":"(slow fdatasync|leader failed to send|starting an etcd server|received signal|raft\.node: |[0-9a-f]+ )/!d
    s/^\{"level":"[a-z]+","ts":"([^" ]{1,40})".*"msg":"/\1 /
    s/ slow fdatasync".*/ slow-fsync/p
    s/ leader failed to send out heartbeat on time.*/ late-heartbeat/p
    s/ starting an etcd server".*/ start/p
    s/ received signal; shutting down".*/ stop/p
    s/ raft\.node: [0-9a-f]+ lost leader .*/ lost-leader/p
    s/ [0-9a-f]+ \[term ([0-9]+)\] received MsgTimeoutNow .*/ transfer \1/p
    s/ [0-9a-f]+ became leader at term ([0-9]+)".*/ leader \1/p'
}
