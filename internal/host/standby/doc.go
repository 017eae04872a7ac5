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
//	Twin     the unit that Prepare writes for the role in which K3s was not installed
//	Marker   the file in K3s's data directory without which the twin and all that outlasts Suffrage have no effect
package standby
