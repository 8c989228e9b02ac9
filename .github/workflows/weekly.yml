name: Weekly
# The simulations must catch each planted bug.
on:
  schedule:
    - cron: '29 4 * * 6'
  workflow_dispatch:
permissions:
  contents: read
jobs:
  long:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version-file: .node-version
      # The runner's default Java is older than the tests need.
      - run: echo "${JAVA_HOME_25_X64:?}/bin" >> "$GITHUB_PATH"
      - run: sudo env "PATH=$PATH" bash -c 'npm ci && npm run test:weekly'
