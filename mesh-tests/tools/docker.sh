#!/usr/bin/env bash
# docker.sh: prints where a root is that has Docker and Compose, and Python for Ansible. Only a test starts Docker.
SUITE=trixie exec "$(dirname "$0")/root-with.sh" docker "docker.io docker-cli docker-compose python3" \
  "systemctl disable docker.service docker.socket containerd.service"
