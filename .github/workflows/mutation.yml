name: Mutation
# Runs each area of tests/mutation/areas.ts that has a minScore, and fails if its tests kill a smaller share of the mutants.
on:
  schedule:
    - cron: '43 3 * * 0'
  workflow_dispatch:
permissions:
  contents: read
jobs:
  areas:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      names: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version-file: .node-version
      - id: list
        run: |
          names=$(node --print "JSON.stringify(require('./tests/mutation/areas.ts').guardedAreas)")
          echo "names=$names" >> "$GITHUB_OUTPUT"
  mutation:
    needs: areas
    strategy:
      fail-fast: false
      matrix:
        area: ${{ fromJSON(needs.areas.outputs.names) }}
    runs-on: ubuntu-24.04
    timeout-minutes: 300 # a surviving mutant of the sender runs hundreds of tests
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version-file: .node-version
      - run: npm ci
      - run: npm run mutation -w tests/mutation
        env:
          AREA: ${{ matrix.area }}
      - if: ${{ !cancelled() }}
        uses: actions/upload-artifact@043fb46d1a93c77aae656e7c1c64a875d1fc6a0a # v7.0.1
        with:
          name: mutation-${{ matrix.area }}
          path: reports/mutation
