// Package endpoint is a proxy that forwards the requests of etcd's clients to a healthy voter, wherever the
// votes are. A Kubernetes API server is configured once with https://127.0.0.1:2379, and a vote can move
// without restarting it.
//
// The contract:
//
//   - It forwards requests, not connections. A client's connection ends here, and each request goes to the
//     voter that is right at that moment. So no connection of a client breaks when a voter goes. A TCP
//     proxy would have to cut connections, and that fails the writes in flight: etcd's client never repeats
//     a write that may have been applied.
//   - Reads and watches go to one voter, and stay there while it is healthy. The voter on this host is
//     preferred, then the leader.
//   - Writes go to the leader. A follower may lose a write while the leadership moves, and the write then
//     fails after seconds. The leader itself rejects it at once and for certain, so the endpoint can send
//     it again.
//   - A read that a voter cannot answer is retried. Any other request is retried only if it certainly had
//     no effect: there was no connection, or etcd says "raft proposal dropped". The client handles all
//     other errors.
//   - A voter gets requests only while its checks show that it has a quorum. The endpoint retires a member
//     that is a learner, is not listed, does not answer or has no leader. It also retires one as soon as
//     its removal is requested. Watches then end with a code at which etcd's client resumes them without a
//     gap. Other requests have drainTimeout to finish.
//   - If no voter is healthy, requests fail at once, with the reason.
//   - A client shows a certificate of the fleet's CA, or the one that `suffrage identity datastore` issued
//     on this host, which no other host accepts. It may call what a datastore's client needs (method.go has
//     the whole list). It may write no key under /suffrage/, because those keys decide who votes.
//   - A second port serves the clients of `suffrage client add`, also from other machines, over gRPC and
//     JSON, at etcd's own paths. etcd lists their keys, so no CA signs them and no member trusts them.
//     Package scope confines each client to its prefix.
//   - Connections, streams, sizes and times are bounded. The endpoint itself writes only the entry by which
//     clients discover that second port.
//
// Its weakness is that it restarts with the agent. Requests in flight finish first, but new connections are
// refused until the new process listens. If systemd holds the socket, they wait instead.
//
// Words:
//
//	Check   what a voter is asked every second: members, leader, requested removals
//	Route   the voters that get the reads and the writes until the next check
//	Retire  send a voter no new requests, and let those in flight finish (drain)
//	Grant   the access of one client of the second port: its key, prefix and expiry
//
// It does not use etcd's grpcproxy, because that caches, merges watches and answers for the cluster.
package endpoint
