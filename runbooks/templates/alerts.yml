# Managed by etcd-runbooks. A change made here is undone by the next run.
# Alerts for cluster {{ cluster }}. A rolling restart fires none of them.
groups:
  - name: etcd {{ cluster }}
    rules:
      - alert: EtcdNoQuorum
        expr: (count(etcd_server_has_leader{cluster="{{ cluster }}"} == 1) or vector(0)) < {{ quorum }}
        for: 1m
        labels: { severity: critical, cluster: '{{ cluster }}' }
        annotations:
          summary: etcd {{ cluster }} accepts no writes, or Prometheus cannot reach it
          description: >-
            {{ $value }} of {{ members }} members have a leader, and {{ quorum }} are needed.
            Find the cause: npx zx runbooks/status.ts {{ clusterOptions }}

      - alert: EtcdMemberDown
        expr: up{job="etcd", cluster="{{ cluster }}"} == 0 or etcd_server_has_leader{cluster="{{ cluster }}"} == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} of etcd {{ cluster }} does not serve clients'
          description: >-
            {{ $labels.instance }} is down, or cannot connect to its peers. The cluster now tolerates fewer failures.
            Find the cause: npx zx runbooks/status.ts {{ clusterOptions }}

      {% if hasLoadBalancers %}
      - alert: EtcdUnreachable
        expr: absent(haproxy_backend_active_servers{job="etcd-haproxy", cluster="{{ cluster }}", proxy="etcd"{% if virtualIp != '' %}, instance="virtual IP"{% endif %}} > 0)
        for: 1m
        labels: { severity: critical, cluster: '{{ cluster }}' }
        annotations:
          summary: Clients cannot connect to etcd {{ cluster }} {% if virtualIp != '' %}at {{ virtualIp }}{% else %}through any load balancer{% endif %}
          description: >-
            HAProxy does not answer or has no usable member, or Prometheus lacks the job etcd-haproxy.
            Find the cause: npx zx runbooks/status.ts {{ clusterOptions }}

      - alert: EtcdLoadBalancerDown
        expr: >-
          up{job="etcd-haproxy", cluster="{{ cluster }}", instance!="virtual IP"} unless on (instance)
          haproxy_backend_active_servers{job="etcd-haproxy", cluster="{{ cluster }}", proxy="etcd"} > 0
        for: 3m
        labels: { severity: warning }
        annotations:
          summary: The load balancer {{ $labels.instance }} of etcd {{ cluster }} does not serve clients
          description: >-
            Its HAProxy does not answer, or has no usable member.
            Find the cause: npx zx runbooks/status.ts {{ clusterOptions }}

      {% endif %}
      - alert: EtcdFull
        # etcd refuses writes until the NOSPACE alarm is disarmed, even with free space. The alarm has no reliable metric:
        # etcd_debugging_server_alarms counts some alarms twice, and forgets them all when a member restarts.
        expr: >-
          max by (cluster) (etcd_mvcc_db_total_size_in_bytes{cluster="{{ cluster }}"} / etcd_server_quota_backend_bytes) > 0.95 or
          sum by (cluster) (rate(grpc_server_handled_total{cluster="{{ cluster }}", grpc_method=~"Put|Txn", grpc_code="ResourceExhausted"}[2m])) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: etcd {{ cluster }} is full
          description: >-
            It refuses writes, or soon will.
            Free space and disarm the alarm: npx zx runbooks/14-maintenance.ts {{ clusterOptions }}

      - alert: EtcdNearlyFull
        expr: etcd_mvcc_db_total_size_in_bytes{cluster="{{ cluster }}"} / etcd_server_quota_backend_bytes > 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} of etcd {{ cluster }} has used {{ $value | humanizePercentage }} of its quota'
          description: >-
            At 100 % the cluster refuses writes.
            Compact and defragment: npx zx runbooks/14-maintenance.ts {{ clusterOptions }}

      - alert: EtcdCorrupt
        # The alarm has a metric only since etcd 3.6. All versions count the writes that it refuses.
        expr: >-
          max by (cluster) (etcd_debugging_server_alarms{cluster="{{ cluster }}", alarm_type="CORRUPT"}) > 0 or
          sum by (cluster) (rate(grpc_server_handled_total{cluster="{{ cluster }}", grpc_code="DataLoss"}[2m])) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Members of etcd {{ cluster }} have different data
          description: >-
            Do not restart any member now. After the repair, this alert may fire until the members restart.
            Find the corrupt member: npx zx runbooks/status.ts {{ clusterOptions }}

      - alert: EtcdCertificateExpiring
        # A CA fires up to a year ahead, because all its clients need new certificates.
        expr: >-
          min by (member, certificate) (
          etcd_certificate_not_after_timestamp_seconds{etcd_cluster="{{ cluster }}"} - time() < {{ renewalSeconds }} or
          etcd_certificate_not_after_timestamp_seconds{etcd_cluster="{{ cluster }}", certificate="client-ca.crt"} - time() < {{ clientCaSeconds }} or
          etcd_certificate_not_after_timestamp_seconds{etcd_cluster="{{ cluster }}", certificate="peer-ca.crt"} - time() < {{ peerCaSeconds }})
        for: 5m
        labels: { severity: warning, cluster: '{{ cluster }}' }
        annotations:
          summary: '{{ $labels.certificate }} on {{ $labels.member }} of etcd {{ cluster }} expires in {{ $value | humanizeDuration }}'
          description: >-
            Connections fail after it expires. Renew it without downtime. The next backup then clears this alert:
            npx zx runbooks/12-rotate-certificates.ts{{ if match "-ca" $labels.certificate }} --ca{{ end }} {{ clusterOptions }}

      - alert: EtcdNoBackup
        # A time in the future counts as no backup. The clocks may differ by 5 minutes.
        expr: >-
          time() - max(etcd_backup_last_success_timestamp_seconds{etcd_cluster="{{ cluster }}"} < time() + 300
          or etcd_backup_last_success_timestamp_seconds{etcd_cluster="{{ cluster }}"} * 0) > 2 * {{ backupSeconds }}
        for: 5m
        labels: { severity: warning, cluster: '{{ cluster }}' }
        annotations:
          summary: etcd {{ cluster }} has no good backup{{ if lt $value 1e9 }} newer than {{ $value | humanizeDuration }}{{ end }}
          description: >-
            Every member has missed at least two backups.
            Take a backup now, or see its error: npx zx runbooks/08-backup.ts --now {{ clusterOptions }}

      - alert: EtcdNoBackupCopy
        # Members report this metric only with backup.elsewhere.
        expr: >-
          time() - max(etcd_backup_last_copy_timestamp_seconds{etcd_cluster="{{ cluster }}"} < time() + 300
          or etcd_backup_last_copy_timestamp_seconds{etcd_cluster="{{ cluster }}"} * 0) > 2 * {{ backupSeconds }}
        for: 5m
        labels: { severity: warning, cluster: '{{ cluster }}' }
        annotations:
          summary: etcd {{ cluster }} has no copy in restic{{ if lt $value 1e9 }} newer than {{ $value | humanizeDuration }}{{ end }}
          description: >-
            Recent backups would be lost with the members.
            Copy a backup now, or see its error: npx zx runbooks/08-backup.ts --now {{ clusterOptions }}

      - alert: EtcdNoBackupMetrics
        expr: >-
          absent(etcd_backup_last_success_timestamp_seconds{etcd_cluster="{{ cluster }}"})
          {% if hasCopies %}
          or absent(etcd_backup_last_copy_timestamp_seconds{etcd_cluster="{{ cluster }}"})
          {% endif %}
        for: 5m
        labels: { severity: warning, cluster: '{{ cluster }}' }
        annotations:
          summary: The alerts for the backups and certificates of etcd {{ cluster }} have no data
          description: >-
            Prometheus must scrape node_exporter on the members, and node_exporter must read {{ textfiles }}.
            Then write the metrics: npx zx runbooks/08-backup.ts --now {{ clusterOptions }}

      - alert: EtcdSlowDisk
        expr: >-
          histogram_quantile(0.99, sum by (instance, le)
          (rate(etcd_disk_wal_fsync_duration_seconds_bucket{cluster="{{ cluster }}"}[5m]))) > 0.1
        for: 10m
        labels: { severity: warning, cluster: '{{ cluster }}' }
        annotations:
          summary: The disk of {{ $labels.instance }} of etcd {{ cluster }} takes {{ $value | humanizeDuration }} to fsync
          description: >-
            Slow disk syncs delay every write and cause leader elections.
            Stop other work on that disk, or give etcd its own SSD.
            Find the cause: npx zx runbooks/21-diagnose.ts {{ clusterOptions }}

      - alert: EtcdOpenFiles
        expr: process_open_fds{job="etcd", cluster="{{ cluster }}"} / process_max_fds > 0.75
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} of etcd {{ cluster }} has used {{ $value | humanizePercentage }} of its limit of open files'
          description: >-
            Near the limit it accepts no new clients. Usually a client leaks connections.
            Find that client: npx zx runbooks/status.ts {{ clusterOptions }}

      - alert: EtcdLeaderChanges
        expr: max by (cluster) (increase(etcd_server_leader_changes_seen_total{cluster="{{ cluster }}"}[15m])) > 8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: etcd {{ cluster }} has changed its leader {{ $value | printf "%.0f" }} times in 15 minutes
          description: >-
            Clients wait during each election. The usual causes are slow disks, high load and network problems.
            Find the cause: npx zx runbooks/21-diagnose.ts {{ clusterOptions }}
