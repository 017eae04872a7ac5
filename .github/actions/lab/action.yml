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
        # Tests without root mount file systems in user namespaces, which Ubuntu restricts.
        sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
        # The clone is in this folder, which root could not enter from a user namespace.
        chmod o+x "$HOME"
        sudo git config --system --add safe.directory "$PWD"
        # Docker's firewall would drop the packets between the hosts on the lab's bridge.
        sudo iptables -P FORWARD ACCEPT
