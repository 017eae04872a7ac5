// Package address decides which host holds the virtual IP, and when the address must be
// gone. It is pure: times and what etcd says are arguments.
//
//	Record  what all hosts share in etcd: who holds the address, and which process
//	Seen    a record with its revision, which grows with every write
//	Timing  Keep and Wait, which follow from etcd's election timeout
//	State   what one process knows; Next says what it does now
//
// The holder renews its record every second. Each renewal that etcd confirmed lets it keep
// the address for Keep, counted from when it sent that renewal. The kernel enforces this: the
// address has a lifetime there, which ends by then (package hold).
//
// Another process takes the address only with a write that succeeds if the record is still the one
// that it saw at least Wait ago. So the holder's last confirmed write was sent before that, and
// its Keep is over. Wait is longer than Keep by Slack, because the kernel may remove an address a
// second late.
//
// A renewal is a write, or a read through a quorum that finds one of two things. In both cases another
// process must first write a record and then wait for Wait, so the read is as good as a write. Reads
// add no revisions, and work while etcd's database is full.
//
//   - The holder's own quiet record. Its Wait never ends, also for older releases. A host that misses
//     the holder's heartbeat challenges the record: it writes the real Wait into it.
//   - No record, while the holder's Keep still lasts. A full database refuses writes but allows deletes,
//     so a holder deletes a record that is not quiet. Otherwise others would take the address at the
//     moment when the alarm is disarmed.
//
// This holds:
//
//   - The clocks of two hosts are never compared, and the time of day is not used. All times are
//     those of the boot clock, which goes on while a host is suspended.
//   - Safety does not depend on etcd's leases. Their time starts anew with each new leader of etcd, and a
//     person can revoke one. The heartbeat is a lease, but only decides when to challenge.
//   - A deleted record lets nobody take the address before Wait. Others cannot read the holder's Wait
//     then, so Keep must be the same on all hosts, and does not grow on a slow link.
//   - A host without a quorum of etcd cannot renew, so it holds the address for at most Keep.
//   - A holder that gives the address away removes it first and says so in the record. Then nobody
//     waits.
//   - The address never returns to a host only because that host is healthy again.
package address
