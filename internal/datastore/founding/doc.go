// Package founding makes new clusters. `suffrage cluster create` makes the first one, and `suffrage
// cluster reset` replaces one that is lost.
//
//   - One cluster must never become two. So a command first reads this host's files, asks the agent
//     of every other host, and probes their etcd ports. If it finds a cluster, it refuses with a code
//     and changes nothing.
//   - A host that does not answer never counts as empty. The owner has to type its name in the
//     confirmation.
//   - A cluster's ID and record reach the disk before its datastore. An interrupted command continues
//     with the same ID when it is repeated. Until then no member starts on that host. The record is no
//     entry of root's journal: the services' user writes it, and members and agents read it for as long as
//     the cluster lives.
//   - This package starts no member. The member's unit does that, and only if it finds a datastore.
//   - A datastore that is moved aside is kept. The package deletes only its own unfinished work.
//
// Refusals depend only on the survey of the hosts: refuse.go uses no file, network or clock.
//
// A running host that is cut off from this one looks like a dead host. Only the owner's confirmation
// guards against that.
//
// Terms:
//
//	First      the host of initial_cluster that comes first by name. It chooses the token from
//	           which the IDs are derived, and the others fetch it from there
//	Sight      the result of a survey of all hosts
//	Founding   the making of a cluster's member on one host (package host)
//
// These choices may look like mistakes:
//
//   - A new cluster restores an empty snapshot, and no member bootstraps. So no start can make a second cluster.
//   - A reset does not use etcd's --force-new-cluster. That keeps the member IDs, so old members could come back.
package founding
