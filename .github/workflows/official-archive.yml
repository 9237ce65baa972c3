# This workflow was checked with actionlint, but has not run on GitHub yet. The lab has never run on Ubuntu.
# `npm run test:official` ran only on Debian for amd64, against a local mirror with a stand-in archive.
name: Official archive
on:
  workflow_dispatch:
  schedule:
    - cron: '17 4 * * 1'
permissions:
  contents: read
jobs:
  official:
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with:
          persist-credentials: false
      - uses: actions/setup-node@6044e13b5dc448c55e2357c09f80417699197238 # v6.2.0
        with:
          node-version: 26
          cache: npm
      - run: npm ci
      # The lab needs root, and sudo's own PATH lacks this Node.js.
      - run: sudo env "PATH=$PATH" npm run test:official
      - if: failure()
        run: '[ ! -e test/results/official.log ] || cat test/results/official.log'
