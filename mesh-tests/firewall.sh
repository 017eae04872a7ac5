#!/usr/bin/env bash
# firewall.sh: prints where a root is that has nftables, ufw, firewalld and rsyslog. Only a test starts them.
exec "$(dirname "$0")/root-with.sh" firewall "nftables ufw firewalld rsyslog" \
  "systemctl disable firewalld.service ufw.service rsyslog.service"
