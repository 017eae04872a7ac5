// Package standby prepares this host to hold a vote, and checks what it lacks. Package leaving undoes that.
//
// The contract:
//
//   - Check changes nothing. It asks only this host's files, systemd and agent. A host with an
//     unknown check is not ready.
//   - Prepare uses only what is on the host. It needs no network, installs no package, makes no key
//     or certificate, and starts no service. It sets the fence first, so no new unit can start a server.
//   - A second Prepare changes no file.
//   - Before each change the manifest records what was there. Only root can write the manifest,
//     because package leaving follows it as root. It is no journal of progress. After a crash
//     Prepare reads from the host what is missing.
//   - No order can start a member while Prepare sets the fence.
//
// Words:
//
//	Check    one thing that a standby needs, and what was found
//	Shipped  a file that this program contains and Prepare writes
//	Twin     the unit that Prepare writes for the role in which K3s was not installed; package twinunit has its text
//	Marker   the file in K3s's data directory without which the twin and all that outlasts Suffrage have no effect
//
// These choices may look like mistakes:
//
//   - The fence's two lines are always in the unit, and not in a drop-in while a host is fenced. Permission to write units
//     makes a user root.
//   - Units are not in /etc/systemd/system, because what is there cannot be masked.
//   - The fence decides which of K3s's two units starts. Conflicts= would stop the agent whenever a fenced server is started.
//   - K3s's two units are not PartOf= each other, because K3s's installer would then restart a voter. k3s-killall.sh reaches
//     ours through a third unit.
//   - Suffrage adds a line to the uninstall script of K3s's agent. k3s_uninstall.go has the reason.
//   - K3s's units end their restarts by stopping themselves, and not by a failed ExecCondition=. systemd takes its own failure
//     to run that command, as without a log file, for a failed condition.
package standby
