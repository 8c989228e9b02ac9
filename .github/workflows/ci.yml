name: CI
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
jobs:
  ci:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          fetch-depth: 0 # a test runs the last release beside this one
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version-file: .node-version
      # The runner's default Java is older than the tests need.
      - run: echo "${JAVA_HOME_25_X64:?}/bin" >> "$GITHUB_PATH"
      # As root, since this machine is there for nothing else: npm test then installs what it lacks.
      - run: sudo env "PATH=$PATH" bash .ci/run
  # The README's two commands, as a newcomer runs them.
  readme:
    strategy:
      fail-fast: false
      matrix:
        system: [windows-2025, macos-15]
    runs-on: ${{ matrix.system }}
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          fetch-depth: 0
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version-file: .node-version
      - run: npm ci
      - run: npm run demo
      # These machines lack servers. With CI empty, their tests are left out instead of failing; the job above runs them.
      - run: CI='' npm test
        shell: bash
