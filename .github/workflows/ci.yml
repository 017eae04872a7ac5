# Each suite has a machine of its own here, so every commit runs all of them. .ci/run is for one machine.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 4 * * 1" # vulnerabilities appear without a commit

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  make:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        target:
          - lint
          - govulncheck
          - traces
          - sim SEEDS=1000
          - mutants
          - fuzz FUZZ=1000
          - release
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the version comes from the tags
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - run: make ${{ matrix.target }}

  slow:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - name: Install the programs that tests need
        run: |
          sudo apt-get update -q
          sudo apt-get install -y -q --no-install-recommends dbus-daemon groff-base iproute2
      # The log's name is its stage in .ci/skips.
      - run: make slow TEST_LOG="$RUNNER_TEMP/rootless"
      - name: List the skips, and fail on an unexpected one
        run: go run ./mesh-tests/skips .ci/skips "$RUNNER_TEMP"/rootless.*

  root:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    strategy:
      fail-fast: false
      matrix:
        target:
          - mesh
          - systemd
          - fleet
          - kube-test
          - k3s-test
          - upgrade-test
          - package-test ARCH=amd64
          - life PLAN='mesh-tests/life/plans/*.life'
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the upgrade tests build the releases
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - uses: mamba-org/setup-micromamba@v2
      - name: Prepare for Debian's hosts
        run: |
          sudo apt-get update -q
          sudo apt-get install -y -q --no-install-recommends debian-archive-keyring
          sudo git config --system --add safe.directory "$PWD"
          # Docker's firewall would drop the packets between the hosts on the lab's bridge.
          sudo iptables -P FORWARD ACCEPT
      - run: sudo env "PATH=$PATH" make ${{ matrix.target }}
