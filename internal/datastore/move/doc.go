// Package move coordinates the hosts of a fleet while K3s's data move to Suffrage's etcd or back. It
// does not know what the steps do.
//
// Root runs one command on every host, because no service may change units or settings. The command on
// the CA's host is the coordinator: it keeps the Board, to which all hosts report. They cannot use etcd
// for that, because etcd stops.
//
// A move is a two-phase commit:
//
//   - Every host runs the steps of Script.Prepare. No host begins a step before all have finished the
//     previous one. These steps keep K3s stopped, also through a reboot, and they can be undone.
//   - The coordinator stores one Decision, and never changes it. It is Commit when all hosts are
//     prepared, and Undo when a host asks for that first.
//   - K3s starts on the new datastore only after Commit, and on the old one only after Undo.
//
// A host that is not prepared can undo by itself, because there is no Commit without it. A prepared host
// has to ask the coordinator.
//
// Each host stores its State after every step, so a second run continues an interrupted one. A step may
// run again until it is stored.
package move
