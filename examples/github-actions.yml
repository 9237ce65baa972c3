name: etcd
on:
  schedule:
    - cron: '47 2 * * *'
  workflow_dispatch:
permissions:
  contents: read
jobs:
  nightly:
    runs-on: [self-hosted, etcd]
    container:
      # Build the image with the user ID of the runner. Otherwise the checkout fails.
      image: registry.example.com/etcd-runbooks
      volumes:
        - /srv/etcd/pki:/srv/etcd/pki
        - /srv/etcd/secrets:/srv/etcd/secrets:ro
        - /srv/etcd/ssh:/home/node/.ssh:ro
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
      - run: npm ci && install -m 644 hosts.yaml /srv/etcd/hosts.yaml
      # If operators have their own pki/:
      # - run: node_modules/.bin/etcd-runbooks 05-pki --fetch --cluster all --hosts /srv/etcd/hosts.yaml
      - name: Renew certificates
        run: node_modules/.bin/etcd-runbooks 20-jobs --run renew --hosts /srv/etcd/hosts.yaml
      - name: Defragment
        if: ${{ !cancelled() }}
        run: node_modules/.bin/etcd-runbooks 20-jobs --run defragment --hosts /srv/etcd/hosts.yaml
      - name: Report drift and urgent problems
        if: ${{ !cancelled() }}
        run: node_modules/.bin/etcd-runbooks 20-jobs --run drift --hosts /srv/etcd/hosts.yaml
