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
      - if: startsWith(matrix.part, 'real-k3s')
        uses: ./.github/actions/k3s
        with:
          release: v1.36.3+k3s1 # as newestTestedK3s in membership/warn_versions.go
      - if: matrix.part == 'kube'
        name: Get the definition of a Plan
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          gh api -X GET -f ref=v0.21.1 -H 'Accept: application/vnd.github.raw' \
            repos/rancher/system-upgrade-controller/contents/pkg/crds/yaml/generated/upgrade.cattle.io_plans.yaml >"$RUNNER_TEMP/plans.yaml"
          echo "PLAN_DEFINITION=$RUNNER_TEMP/plans.yaml" >>"$GITHUB_ENV"
      - run: >-
          sudo env "PATH=$PATH" "PLAN_DEFINITION=${PLAN_DEFINITION:-}"
          make check PART="$PART" K3S_BIN="${K3S_BIN:-}" K3S_INSTALLER="${K3S_INSTALLER:-}"
      - name: Show the part's result
        if: ${{ !cancelled() }}
        run: sudo grep "^$PART " /root/.cache/suffrage/results | tee -a "$GITHUB_STEP_SUMMARY"
      - if: ${{ failure() || cancelled() }}
        uses: ./.github/actions/logs
        with:
          name: ${{ matrix.part }}

  # A new release of K3s appears without a commit. So it fails only this job, whose parts need no images of that release.
  latest-k3s:
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/lab
      - uses: ./.github/actions/k3s
      - run: |
          status=0
          for part in real-k3s-settings real-k3s-servers real-k3s-swaps real-k3s-hosts; do
            sudo env "PATH=$PATH" make check PART="$part" K3S_BIN="$K3S_BIN" K3S_INSTALLER="$K3S_INSTALLER" || status=1
          done
          exit "$status"
      - if: ${{ failure() || cancelled() }}
        uses: ./.github/actions/logs
        with:
          name: latest-k3s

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
