# The quick tests and the gate, for each push. nightly.yml runs the other tests.
name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  # What a contributor runs first. Unlike the gate, it runs on an unchanged Ubuntu.
  quick:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    defaults:
      run:
        shell: bash # with pipefail, so that tee hides no failure
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - run: mkdir -p bin/logs
      - run: make build 2>&1 | tee bin/logs/build.log
      - run: make test 2>&1 | tee bin/logs/test.log
      - if: ${{ failure() || cancelled() }}
        uses: ./.github/actions/logs
        with:
          name: quick

  # The two halves of .ci/run, side by side. code has lint, make test and the promises of the last release.
  gate:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        half: [code, labs]
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the upgrade tests build the releases
          persist-credentials: false
      - uses: ./.github/actions/lab
      - run: sudo env "PATH=$PATH" bash .ci/run ${{ matrix.half }}
      - if: ${{ failure() || cancelled() }}
        uses: ./.github/actions/logs
        with:
          name: gate-${{ matrix.half }}
