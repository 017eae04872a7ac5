// Package standby prepares this host to hold a vote, checks what it lacks, and undoes the preparation.
//
// The contract:
//
//   - Check changes nothing. It asks only this host's files, systemd and agent. A host with an
//     unknown check is not ready.
//   - Prepare uses only what is on the host. It needs no network, installs no package, makes no key
//     or certificate, and starts no service. It sets the fence first, so no new unit can start a server.
//   - A second Prepare changes no file.
//   - Before each change the manifest records what was there. Only root can write the manifest,
//     because Remove follows it as root. It is no journal of progress, and stays until Remove. After a
//     crash Prepare reads from the host what is missing.
//   - Remove restores what the manifest has, and leaves files that were changed since. It moves the
//     datastore aside, and all else that came into the data directory.
//   - Remove refuses a host that is a member of the cluster, or may be one.
//   - No order can start a member while Remove runs, or while Prepare sets the fence.
//
// Words:
//
//	Check    one thing that a standby needs, and what was found
//	Shipped  a file that this program contains and Prepare writes
//	Twin     the unit that Prepare writes for the role in which K3s was not installed
//	Marker   the file in K3s's data directory without which the twin and all that outlasts Suffrage have no effect
//	Action   one planned step; the functions that plan change nothing
//	Change   one thing that Prepare did to this host
//	Manifest all changes, with what was there before
package standby
