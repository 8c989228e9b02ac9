name: Release
# Runs only on request, on main. While changesets exist, it opens a pull request that raises the versions. Run it again after merging that, to publish.
# It has no token: npm must list it as each package's trusted publisher. docs/internals/releasing.md has the steps, and the first release by hand.
on:
  workflow_dispatch:
permissions: {}
concurrency:
  group: release
jobs:
  # Runs all of the project's code, and may change nothing. What it packed is what is published.
  test:
    if: github.ref == 'refs/heads/main'
    runs-on: ubuntu-24.04
    timeout-minutes: 360 # the limits of the CI, nightly and weekly jobs together
    permissions:
      contents: read
    outputs:
      mode: ${{ steps.mode.outputs.mode }}
      packages: ${{ steps.pack.outputs.pack-dir-artifact-id }}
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
      - run: npm ci --ignore-scripts
      - id: mode
        uses: changesets/action/select-mode@8488615a623b1b9c987934bb89eae8af6a946ac1 # v2.1.1
      - if: steps.mode.outputs.mode == 'publish'
        run: |
          sudo env "PATH=$PATH" bash .ci/run
          sudo env "PATH=$PATH" npm run test:long
          sudo env "PATH=$PATH" npm run test:weekly
          sudo chown -R "$USER" .
      - if: steps.mode.outputs.mode == 'publish'
        run: node scripts/release/for-publication.ts "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" && npm run tarballs
      - if: steps.mode.outputs.mode == 'publish'
        uses: actions/upload-artifact@043fb46d1a93c77aae656e7c1c64a875d1fc6a0a # v7.0.1
        with:
          name: sendonce
          path: tarballs/sendonce-[0-9]*.tgz
          if-no-files-found: error
      - id: pack
        if: steps.mode.outputs.mode == 'publish'
        uses: changesets/action/pack@8488615a623b1b9c987934bb89eae8af6a946ac1 # v2.1.1
        with:
          publish-plan-artifact-id: ${{ steps.mode.outputs.publish-plan-artifact-id }}

  version:
    needs: test
    if: needs.test.outputs.mode == 'version'
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
      pull-requests: write
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version-file: .node-version
      - run: npm ci --ignore-scripts
      - run: npm run version-packages
      # Changesets' own action for this fails unless each package has a changelog.
      - name: Open the pull request
        env:
          GH_TOKEN: ${{ github.token }}
          BRANCH: changeset-release/main
        run: |
          git switch --create "$BRANCH"
          git add --all
          git -c user.name='github-actions[bot]' -c user.email='github-actions[bot]@users.noreply.github.com' commit --message 'Version the packages'
          gh auth setup-git
          git push --force origin "$BRANCH"
          [ "$(gh pr list --head "$BRANCH" --json number --jq length)" != 0 ] ||
            gh pr create --base main --head "$BRANCH" --title 'Version the packages' --body 'Read the new version in CHANGELOG.md.'

  publish:
    needs: test
    if: needs.test.outputs.mode == 'publish'
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write # tags
      id-token: write # provenance, and publishing without a token
    env:
      # npm signs provenance for public repositories alone.
      NPM_CONFIG_PROVENANCE: ${{ !github.event.repository.private }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version-file: .node-version
      - run: npm ci --ignore-scripts
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: sendonce
          path: tarballs
      # Changesets knows only workspaces, and sendonce is the root. It goes first, because a repeated run reaches this job only while
      # a workspace is unpublished. The release rehearsal runs these lines.
      - name: Publish sendonce
        run: |
          version=$(node -p "require('./package.json').version")
          [ "$(npm view "sendonce@$version" version 2>/dev/null)" = "$version" ] || npm publish "./tarballs/sendonce-$version.tgz" --access public
      - uses: changesets/action/publish@8488615a623b1b9c987934bb89eae8af6a946ac1 # v2.1.1
        with:
          pack-dir-artifact-id: ${{ needs.test.outputs.packages }}
