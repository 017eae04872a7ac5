// Package lease is the one lock on changes of who votes. Only the process that holds it may
// make such a change.
//
//	Lease    one record in a store that all hosts reach
//	Term     its fencing number: grows with every change of holder, never falls
//	Holder   who has it: a host, and one process on it
//	Record   what is stored: holder, Term, duration, renewals, since, purpose,
//	         and the journal of the operation under way
//	Store    reads the record, and replaces it if nobody else did in between
//	Run      waits for the Lease, takes it, calls lead, and renews it meanwhile
//	Held     what lead gets: Check before each change, Write for the journal
//
// The rules:
//
//   - The clocks of two hosts are never compared. Another process may take a held Lease
//     only after it has itself seen the record unchanged for the whole duration. The times
//     in a record are for people.
//   - The holder stops earlier than that, counted from when it sent its last good renewal:
//     see [Config.Stop].
//   - A process that slept or was frozen notices it in Check, before it changes anything.
//     Check reads the record again and compares three clocks.
//   - If somebody else writes or deletes the record, the holder loses the Lease. A restart
//     loses it too: a Lease belongs to one process.
//   - Another program can hold a Kubernetes Lease: see [Foreign]. The first rule applies to it
//     too, with its own duration.
//   - After a write with an unknown outcome comes a read. The write is sent again only if
//     the store still has the version that it replaces. So it succeeds at most once.
//   - The journal is part of the record, so a new holder gets it together with the Lease.
//     It survives a take-over and a release.
//
// Some time always passes between Check and the arrival of the change, and the process may be
// frozen just then. So every change carries the Term, and the receiver refuses a Term that is
// lower than one it has seen. etcd's membership calls cannot do that. For them there are only
// the operation's own guards.
package lease
