#!/usr/bin/env bash
# pods.sh [NAME PACKAGES]: prints where a root is that has what pods need, and these packages.
# A released K3s brings its own containerd and network plugins, and prefers them.
exec "$(dirname "$0")/root-with.sh" "${1:-pods}" "containerd containernetworking-plugins iproute2 ipset iptables${2:+ $2}" "
  systemctl disable containerd
  ln -s /usr/lib/cni/* /usr/local/sbin"
