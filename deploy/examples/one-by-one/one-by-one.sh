#!/bin/sh
# Runs a command on one host after the other, each time when that host can go down safely:
#   ./one-by-one.sh "sudo apt-get -y dist-upgrade" h1 h2 h3
# To reboot the hosts, use: suffrage rollout reboot
# It stops at the first error. That host stays marked as down, so no other one goes down either.
set -eu

work=$1
shift
for host; do
  suffrage host down "$host" --wait 1h --reason "$work"
  ssh "$host" "$work"
  suffrage host up "$host"
done
