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
        # The groups of vitest.long.config.ts.
        group: [ordinary, tools, privileged]
        shard: [1, 2, 3, 4]
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    container:
      # .ci/long installs Debian 12 packages. The tests kill processes, which an init process must reap.
      image: node:20-bookworm
      # The privileged group creates namespaces, mounts and TUN devices. Docker's AppArmor profile denies mounts.
      options: --init ${{ matrix.group == 'privileged' && '--cap-add SYS_ADMIN --cap-add NET_ADMIN --cap-add SYS_NICE --device /dev/net/tun --security-opt apparmor=unconfined' || '' }}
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
      - run: .ci/long ${{ matrix.group }} ${{ matrix.shard }}/4
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: timings-${{ matrix.group }}-${{ matrix.shard }}
          path: reports/
