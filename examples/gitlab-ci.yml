# The runner needs this in its config.toml:
#   volumes = ["/srv/etcd/pki:/srv/etcd/pki:ro", "/srv/etcd/ssh:/root/.ssh:ro"]
drift:
  image: registry.example.com/etcd-runbooks
  tags: [etcd]
  rules:
    - if: $CI_PIPELINE_SOURCE == "schedule"
  script:
    - install -m 644 hosts.yaml /srv/etcd/hosts.yaml
    - cd /etcd-runbooks
    - zx runbooks/all.ts --dry-run --cluster all --hosts /srv/etcd/hosts.yaml
