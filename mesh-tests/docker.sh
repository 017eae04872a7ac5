#!/usr/bin/env bash
# docker.sh: prints where a root is that has Docker and Compose. Only a test starts them.
SUITE=trixie exec "$(dirname "$0")/root-with.sh" docker "docker.io docker-cli docker-compose" \
  "systemctl disable docker.service docker.socket containerd.service"
