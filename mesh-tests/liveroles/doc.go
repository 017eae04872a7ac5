// Package liveroles tests deploy/ansible/live-roles with a real Ansible. Each host is a folder, and a script answers for Suffrage.
// TestRealK3sAnsible in mesh-tests/systemd has booted hosts, and the real programs.
package liveroles
