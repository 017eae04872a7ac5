name: K3s
description: Downloads a release of K3s with its installer, and sets K3S_BIN and K3S_INSTALLER.

inputs:
  release:
    description: A tag of K3s. Without one it takes the highest release.
    default: ""

runs:
  using: composite
  steps:
    - shell: bash
      env:
        GH_TOKEN: ${{ github.token }}
        RELEASE: ${{ inputs.release }}
      run: |
        if [ -z "$RELEASE" ]; then # GitHub's "latest" can be a release of an older line
          RELEASE=$(gh release list --repo k3s-io/k3s --exclude-drafts --exclude-pre-releases --json tagName --jq '.[].tagName' |
            sort -V | tail -n 1)
        fi
        echo "K3s $RELEASE" >>"$GITHUB_STEP_SUMMARY"
        gh release download "$RELEASE" --repo k3s-io/k3s --pattern k3s --dir "$RUNNER_TEMP"
        chmod +x "$RUNNER_TEMP/k3s"
        gh api -X GET -f ref="$RELEASE" -H 'Accept: application/vnd.github.raw' repos/k3s-io/k3s/contents/install.sh \
          >"$RUNNER_TEMP/install.sh"
        echo "K3S_BIN=$RUNNER_TEMP/k3s" >>"$GITHUB_ENV"
        echo "K3S_INSTALLER=$RUNNER_TEMP/install.sh" >>"$GITHUB_ENV"
