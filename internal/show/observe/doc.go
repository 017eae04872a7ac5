// Package observe looks at any etcd cluster, 3.4 to 3.7, from outside: no agent,
// nothing installed, nothing written. It is what `suffrage observe` prints.
//
// It reads: the member list (through a quorum and as each member has it),
// Status, HTTP/2's settings, a key that need not exist, and the metrics pages.
// It makes no call that enters etcd's log. So it does not list alarms with etcd's
// Alarm call, which is a proposal like any write, but takes them from Status. A
// login with a password is the exception. It reads no range of keys, so it never adds to a flood.
//
// measure.go runs the probes, and evidence.go passes their results to package cause, which names the host and the cause.
// With K3s, own.go also watches this host: its unit, its files, its readiness (ready.go), and an etcd that lists no members
// (unlisted.go, peers.go).
// Report.Answer adds what follows for the cluster, and what the run could not see.
//
// What it cannot see is said, never guessed: a figure that a histogram's bucket
// does not decide, a metrics page that is not exposed, a field that etcd 3.5
// does not have, an election timeout that nobody told.
package observe
