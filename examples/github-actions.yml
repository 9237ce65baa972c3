name: drift
on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:
permissions:
  contents: read
jobs:
  drift:
    runs-on: [self-hosted, etcd]
    container:
      image: registry.example.com/etcd-runbooks
      volumes:
        - /srv/etcd/pki:/srv/etcd/pki:ro
        - /srv/etcd/ssh:/root/.ssh:ro
    steps:
      - uses: actions/checkout@v5
      - run: |
          install -m 644 hosts.yaml /srv/etcd/hosts.yaml
          cd /etcd-runbooks
          zx runbooks/all.ts --dry-run --cluster all --hosts /srv/etcd/hosts.yaml
