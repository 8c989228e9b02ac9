name: Nightly
# Tests too slow for every change: chaos tests, thousands of simulation seeds, the release rehearsal, third-party clients, older brokers,
# and the explainer page at all sizes.
on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:
permissions:
  contents: read
jobs:
  long:
    runs-on: ubuntu-24.04
    timeout-minutes: 180 # test:long takes one to two hours on two cores
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          fetch-depth: 0 # tests open what each release has stored
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version-file: .node-version
      # The runner's default Java is older than the tests need.
      - run: echo "${JAVA_HOME_25_X64:?}/bin" >> "$GITHUB_PATH"
      - run: sudo env "PATH=$PATH" bash -c 'npm ci && npm run test:long'
