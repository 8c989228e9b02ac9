name: Latest releases
# Tries the latest release of each supported library, and names major versions that the manual lacks. It can fail although nothing in the
# repository has changed, so it is apart from the other tests.
on:
  schedule:
    - cron: '43 1 * * *'
  workflow_dispatch:
permissions:
  contents: read
jobs:
  latest:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version-file: .node-version
      - run: sudo apt-get update && sudo apt-get install --yes postgresql redis-server
      - run: npm ci && npm run latest -w scripts
        env:
          DO_NOT_TRACK: '1'
