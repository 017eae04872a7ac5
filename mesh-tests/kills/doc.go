// Package kills kills restore, host replace, the CA's commands, adopt and release before and after every step.
//
// Each test has its own namespaces, with an empty /etc and /var/lib. The commands run in the test's process, on real
// files. etcd, the agents, the controller and the CA are real too. systemd and K3s are imitations, so no host has to
// boot. The tests need root, and make kills runs them.
package kills
