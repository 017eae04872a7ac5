// Package host acts on the etcd server of this host: it carries out the orders
// that a controller gives through the host's agent. The verbs are a closed list
// with typed arguments; there is no shell, no path and no command in an order.
//
// The contract:
//
//   - Every order carries the Term of the Lease and its operation. An order with
//     a lower Term than the highest seen is refused, also after a reboot.
//   - The host reads the Lease itself. The sender must hold it with that Term, and
//     the journal must call for the order (authorize.go).
//   - An order may be interrupted between any two system calls. Repeating it gives
//     the same result. Files are replaced atomically, and synced before the next step.
//   - After an order's deadline no fence is set or lifted, and no server is stopped or restarted.
//   - A refusal comes before any effect, and has a code.
//   - The fence is written first and removed last. `suffrage member` and its unit
//     both obey it, but a running process goes on. The fence is proven once it has
//     refused a start. A retired K3s server has a second one in place of its datastore.
//   - No datastore is deleted. An old one is renamed, with the time and its member's ID.
//   - `cluster create` works at most once on a host. It writes its record before the
//     datastore, and no member starts until that is complete.
//   - The host always asks the Unit what runs, and never remembers it.
//
// The files, all under data:
//
//	role.json    what this host is: voter or standby, and as which member
//	fence.json   no start is possible while it exists, whatever is in it
//	swap.json    the swap that takes this host's vote: no new member starts
//	term.json    the highest Term seen
//	cluster.json the cluster that was made on this host, and whether it is complete
//	join.json    the members to join, for the next start without a datastore
//	starts.json  how often the member was started
//
// A weakness: the fence lies under data and the datastore where member.data_dir
// says. Where these are two filesystems and only the second is mounted, there is
// no fence to be seen. By default both are under data.
//
// Words:
//
//	Fence    the file that keeps this host's server from starting
//	Grade    whether a K3s server is full or etcd-only
//	Order    one verb with Term and operation, for one host
//	Unit     what starts and stops the member: systemd, or the demo
//	Aside    the place of a datastore that is out of use
//	Standing what a host has of any cluster
//	Founding the making of a cluster on this host
package host
