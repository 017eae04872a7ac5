# Each part of .ci/parts, on a machine of its own. The part that needs a clone of k3s-ansible is left out.
name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  list:
    runs-on: ubuntu-24.04
    outputs:
      parts: ${{ steps.parts.outputs.parts }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - id: parts
        run: echo "parts=$(grep -v K3S_ANSIBLE .ci/parts | grep -oE '^[a-z0-9-]+' | jq -Rcn '[inputs]')" >>"$GITHUB_OUTPUT"

  part:
    needs: list
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.list.outputs.parts) }}
    env:
      PART: ${{ matrix.part }}
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the upgrade tests build the releases
          persist-credentials: false
      - uses: ./.github/actions/lab
      - name: Download the latest K3s
        if: startsWith(matrix.part, 'real-k3s')
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          gh release download --repo k3s-io/k3s --pattern k3s --dir "$RUNNER_TEMP"
          chmod +x "$RUNNER_TEMP/k3s"
          echo "K3S_BIN=$RUNNER_TEMP/k3s" >>"$GITHUB_ENV"
          gh api -H 'Accept: application/vnd.github.raw' repos/k3s-io/k3s/contents/install.sh >"$RUNNER_TEMP/install.sh"
          echo "K3S_INSTALLER=$RUNNER_TEMP/install.sh" >>"$GITHUB_ENV"
      - run: sudo env "PATH=$PATH" make check PART="$PART" K3S_BIN="${K3S_BIN:-}" K3S_INSTALLER="${K3S_INSTALLER:-}"
      - name: Show the part's result
        if: ${{ !cancelled() }}
        run: sudo grep "^$PART " /root/.cache/suffrage/results | tee -a "$GITHUB_STEP_SUMMARY"
      - if: ${{ failure() || cancelled() }}
        uses: ./.github/actions/logs
        with:
          name: ${{ matrix.part }}

  # Vulnerabilities appear without a commit.
  govulncheck:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - run: make govulncheck
