# Managed by etcd-runbooks. A change made here is undone by the next run.
# Copy this folder to /etc/prometheus/etcd/{{ cluster }}.
# Add the items below to the lists rule_files and scrape_configs in /etc/prometheus/prometheus.yml.
# Do not append this file: Prometheus refuses a key that appears twice. Test the result:
#   promtool check config /etc/prometheus/prometheus.yml
# For another cluster, add a line to rule_files, and to each list of files.
{% if isLoopbackOnly %}
# Without monitoring.from in the inventory, only an agent on a member itself can read its metrics.
# Keep only that member's line in the agent's targets.json.
{% endif %}
rule_files:
  - etcd/{{ cluster }}/alerts.yml
scrape_configs:
  - job_name: etcd # the alerts use this name
    file_sd_configs:
      - files:
          - etcd/{{ cluster }}/targets.json
  - job_name: etcd-haproxy # the alerts use this name
    file_sd_configs:
      - files:
          - etcd/{{ cluster }}/load-balancers.json
  # node_exporter has the metrics of backups and certificates. Leave this job out if you already scrape it on the members.
  - job_name: etcd-node
    file_sd_configs:
      - files:
          - etcd/{{ cluster }}/targets.json
    relabel_configs:
      - { source_labels: [__address__], regex: '(.*):[0-9]+', replacement: '$1:9100', target_label: __address__ }
