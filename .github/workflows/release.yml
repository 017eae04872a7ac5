# Attaches the files of make release to a tag, in a draft release. A person publishes it.
name: Release

on:
  push:
    tags: ["v[0-9]*"]

permissions: {}

jobs:
  # The build runs other people's code, so its token can only read.
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the build clones this clone, and takes its version from the tag
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
          cache: false # nothing from another run may get into a release
      - run: make release
      - name: Check that the files have the tag's version
        run: test -f "bin/release/suffrage_${GITHUB_REF_NAME#v}_amd64.deb"
      - name: Take the notes from the changelog
        run: |
          version=${GITHUB_REF_NAME#v}
          awk -v heading="## ${version%%-*}" '/^## / { wanted = $0 == heading; next } wanted' CHANGELOG.md |
            sed "s|](docs/|]($GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/docs/|g" >bin/release/notes.md
          test -s bin/release/notes.md
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: bin/release
          retention-days: 7

  attach:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v5
        with:
          name: release
      - run: sha256sum --check SHA256SUMS
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --title "Suffrage ${GITHUB_REF_NAME#v}" --notes-file notes.md suffrage_* SHA256SUMS
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
