#!/usr/bin/env bash
# pods.sh: prints where a root is that has what pods need.
# A released K3s brings its own containerd and network plugins, and prefers them.
exec "$(dirname "$0")/root-with.sh" pods "containerd containernetworking-plugins iproute2 ipset iptables" "
  systemctl disable containerd
  ln -s /usr/lib/cni/* /usr/local/sbin"
