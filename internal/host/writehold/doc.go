// Package writehold delays the requests of this host's etcd clients while etcd's leader moves.
//
// A leader that hands over drops every proposal, and never tells the follower that has forwarded one. That client waits for
// 15 s with K3s. So each voter first holds its clients' requests in the kernel, and TCP sends them once the hold has ended.
//
// The contract:
//
//   - Only a Server changes the network. That is suffrage-hold.service, which systemd starts for one connection to its socket, or
//     the entry point of K3s's container. It reads no settings, and the agent can tell it only when to begin and when to end.
//   - It holds only data to port 2379 of 127.0.0.1 and ::1. Answers, watch events and etcd's peers pass.
//   - The kernel ends a hold at its limit, also if the process is frozen. It deletes the table when the process ends.
//   - After a hold the process waits for as long again. A second hold cannot begin before that.
//
// The files:
//
//	limit.go   how long a hold may last
//	table.go   the rules in the kernel
//	unit.go    the Server's side of the socket
//	client.go  the agent's side
package writehold
