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
package control
