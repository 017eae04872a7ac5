// Package etcd is the etcd API as the rest of Suffrage sees it.
//
//	Observer  one consistent observation of the members, each on a
//	          connection and with a timeout of its own
//	Marks     what the owner has set for each host, under /suffrage/hosts/
//	Record    the membership as Suffrage knew it, under /suffrage/membership
//	Comparer  compares what the voters store; the result is under /suffrage/data
//	Lead      the election of the one controller, under /suffrage/controller/
//	Changer   changes the membership: done, rejected or unknown, never anything else
//	Requester asks for removals by annotation, under /suffrage/hosts/
//	Remover   acts on them, or says why not
//	Policy    what the owner has set for the fleet, under /suffrage/policy
//	Request   the one change that the owner asks for, under /suffrage/request
//	Journal   the operation under way, in the Lease's record
//	History   the operations that ended, under /suffrage/operations/
//	Address   who holds the virtual IP, under /suffrage/address
//	Explain   what a failed call means and what to do next
//
// These are its rules:
//
//   - One member that hangs never makes another one look bad: each has its own
//     connection. Only observers that display (Pool) and the routine rounds over a
//     healthy cluster (steady.go) reuse connections.
//   - The member list that counts was read through a quorum, from a voter. A
//     list that a member merely has in its own store is shown, never used.
//   - Answering Status proves nothing. A voter responds when a request that has
//     to pass through a quorum was served through it.
//   - A change is sent only after that check of every voter on a new connection, and
//     goes to the leader.
//     Its outcome is unknown unless etcd's answer is a success or a known refusal.
//   - What is written for an operation is written only while the Lease is held:
//     its record is compared in the same transaction.
//   - An observation changes no key and no revision. With ReadOnly it does not
//     even append to etcd's log.
//   - Readers skip the unknown fields of a stored record, and a change of that record keeps them.
//     Exception: a removal request is an order, and is read strictly.
//   - Replies are bounded: 4 MiB each (gRPC's own limit), 64 members, 2000 marks.
//
// Private names follow a pattern: load… reads keys, decode… parses a stored value, fetch… asks a
// member, and …Writes builds writes that the caller commits. In formulas, E is the election timeout.
package etcd
