# Schedule this pipeline for 02:47 UTC. The runner needs this in its config.toml:
#   volumes = ["/srv/etcd/pki:/srv/etcd/pki", "/srv/etcd/secrets:/srv/etcd/secrets:ro", "/srv/etcd/ssh:/home/node/.ssh:ro"]
workflow:
  rules:
    - if: $CI_PIPELINE_SOURCE == "schedule"
stages: [renew, defragment, drift, status]
default:
  image: registry.example.com/etcd-runbooks
  tags: [etcd]
  before_script:
    - npm ci && install -m 644 hosts.yaml /srv/etcd/hosts.yaml
    # If operators have their own pki/:
    # - npx zx runbooks/05-pki.ts --fetch --cluster all --hosts /srv/etcd/hosts.yaml
renew:
  stage: renew
  script:
    - jobs/renew-certificates.sh
defragment:
  stage: defragment
  when: always
  timeout: 3h
  script:
    - jobs/defragment-between.sh 02:00 04:00
drift:
  stage: drift
  when: always
  script:
    - npx zx runbooks/all.ts --dry-run --cluster all --hosts /srv/etcd/hosts.yaml
status:
  stage: status
  when: always
  script:
    - npx zx runbooks/status.ts --cluster all --hosts /srv/etcd/hosts.yaml
