name: Prepare for the labs
description: Installs Go and micromamba, and lets this runner boot Debian's hosts.
runs:
  using: composite
  steps:
    - uses: actions/setup-go@v6
      with:
        go-version-file: go.mod
        cache: false # the tests run as other users
    - uses: mamba-org/setup-micromamba@v2
    - shell: bash
      run: |
        sudo apt-get update -q
        sudo apt-get install -y -q --no-install-recommends debian-archive-keyring
        sudo git config --system --add safe.directory "$PWD"
        # Docker's firewall would drop the packets between the hosts on the lab's bridge.
        sudo iptables -P FORWARD ACCEPT
