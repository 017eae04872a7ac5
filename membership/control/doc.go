// Package control is the loop of the controller. In each round it gathers facts, decides,
// records and reports. If Suffrage may change something, it then takes the Lease, carries out
// one step, and gathers again.
//
// The package declares what it needs as interfaces: Agents, Cluster and Book, and for changes
// Members, Hosts, Removals, History and Journal. It does not know how they work. Each time a
// controller becomes the leader, its Loop begins with nothing. So everything is Unknown until
// the agents have answered.
//
// The Lease is taken only if there is something to do. Once it is held, the loop gathers and decides
// again. The Operator writes the intent into the journal, checks the Lease, and carries out one
// step. The next round sees the result.
//
// The times in an agent's report are by the clock of the agent's host. The controller corrects
// them by the difference between the report's Now and its own clock. So the clocks of the hosts
// need not agree.
//
// These choices may look like mistakes:
//
//   - The controller asks the agents. They do not store their health in etcd, because it must be readable while etcd is in
//     trouble.
//   - The controllers' election is always in etcd, and not in client-go's Lease. So a controller still reports when the API
//     server is down.
//   - Only rounds that change nothing take the Nodes from a watch. A change, an open operation and a rollout never rest on a
//     cache.
package control
