# Schedule this pipeline for 02:47 UTC, within jobs.window. The runner needs this in its config.toml:
#   volumes = ["/srv/etcd/pki:/srv/etcd/pki", "/srv/etcd/secrets:/srv/etcd/secrets:ro", "/srv/etcd/ssh:/home/node/.ssh:ro"]
workflow:
  rules:
    - if: $CI_PIPELINE_SOURCE == "schedule"
stages: [renew, defragment, drift]
default:
  image: registry.example.com/etcd-runbooks
  tags: [etcd]
  before_script:
    - npm ci && install -m 644 hosts.yaml /srv/etcd/hosts.yaml
    # If operators have their own pki/:
    # - node_modules/.bin/etcd-runbooks 05-pki --fetch --cluster all --hosts /srv/etcd/hosts.yaml
renew:
  stage: renew
  script:
    - node_modules/.bin/etcd-runbooks 20-jobs --run renew --hosts /srv/etcd/hosts.yaml
defragment:
  stage: defragment
  when: always
  timeout: 3h
  script:
    - node_modules/.bin/etcd-runbooks 20-jobs --run defragment --hosts /srv/etcd/hosts.yaml
drift:
  stage: drift
  when: always
  script:
    - node_modules/.bin/etcd-runbooks 20-jobs --run drift --hosts /srv/etcd/hosts.yaml
