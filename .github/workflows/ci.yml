name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  ci:
    strategy:
      fail-fast: false
      matrix:
        # The arguments of .ci/run. Together they do what it does without arguments.
        # `package` also lints, tests and installs the Python package.
        stage: [quick, slow 1/2, slow 2/2, package]
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    container:
      # .ci/run installs Debian 12 packages. The tests kill processes, which an init process must reap.
      image: node:20-bookworm
      options: --init
    steps:
      - uses: actions/checkout@v7
        with:
          # The compatibility tests run earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - name: Prepare the container
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          apt-get -qq update
          apt-get -qq install --no-install-recommends sqlite3 zstd
      - run: .ci/run ${{ matrix.stage }}
        env:
          CI_BASE: ${{ github.event.pull_request.base.sha || github.event.before }}
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: timings-${{ strategy.job-index }}
          path: reports/
          if-no-files-found: ignore

  package:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 22
      - run: |
          npm ci --no-audit --no-fund --loglevel=warn
          mkdir "$RUNNER_TEMP/client"
          npm pack --loglevel=warn --pack-destination "$RUNNER_TEMP/client"
          cp test/support/systems/client-smoke.mts "$RUNNER_TEMP/client"
      - uses: actions/upload-artifact@v7
        with:
          name: client
          path: ${{ runner.temp }}/client/

  client:
    needs: package
    strategy:
      fail-fast: false
      matrix:
        system: [macos-latest, windows-latest]
    runs-on: ${{ matrix.system }}
    timeout-minutes: 20
    steps:
      - uses: actions/setup-node@v7
        with:
          node-version: 22
      - uses: actions/download-artifact@v8
        with:
          name: client
      - shell: bash
        run: |
          echo '{}' >package.json
          npm install --no-audit --no-fund ./anwansi-*.tgz
          node client-smoke.mts node_modules/anwansi/node/anwansi.mjs
      - if: runner.os == 'macOS'
        run: node node_modules/anwansi/node/anwansi.mjs demo
