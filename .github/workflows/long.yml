name: Long tests

on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  long:
    strategy:
      fail-fast: false
      matrix:
        # The parts of vitest.long.config.ts.
        part:
          - seeds
          - search
          - model
          - large
          - internet
          - hostile
          - endurance
          - windows
          - tpch
          - tpcds
          - dialects
          - sql
          - python
          - fuzz
          - engines
          - programs
          - servers
          - consensus
          - protocol
          - simulation
          - networks
          - others
          - havoc-1
          - havoc-2
          - havoc-4
          - havoc-5
          - havoc-6
          - stages-1
          - stages-2
          - stages-3
          - stages-4
          - worlds-1
          - worlds-2
          - worlds-3
          - worlds-4
          - worlds-5
          - worlds-6
          - worlds-7
          - worlds-8
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container:
      # .ci/long installs Debian 12 packages. The tests kill processes, which an init process must reap.
      image: node:20-bookworm
      # These parts create namespaces, mounts and TUN devices. Docker's AppArmor profile denies mounts.
      options: --init ${{ contains(fromJSON('["internet", "networks", "servers"]'), matrix.part) && '--cap-add SYS_ADMIN --cap-add NET_ADMIN --cap-add SYS_NICE --device /dev/net/tun --security-opt apparmor=unconfined' || '' }}
    steps:
      - uses: actions/checkout@v4
        with:
          # The compatibility tests run earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Prepare the container
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          apt-get -qq update
          apt-get -qq install --no-install-recommends sqlite3 zstd
      - run: .ci/long ${{ matrix.part }}
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: timings-${{ matrix.part }}
          path: reports/
