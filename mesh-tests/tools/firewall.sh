#!/usr/bin/env bash
# firewall.sh: prints where a root is that has nftables, ufw, firewalld, rsyslog, sshd and sudo. Only a test starts them.
exec "$(dirname "$0")/root-with.sh" firewall "nftables ufw firewalld rsyslog openssh-server sudo" "
  systemctl disable firewalld.service ufw.service rsyslog.service ssh.service
  rm /etc/ssh/ssh_host_*"
