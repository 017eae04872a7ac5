// Package readdress moves a host to its new address. Votes and data stay.
//
// An address is in five places: the signed host list, each voter's datastore, etcd's log, K3s's settings and its Node.
// Move has a step for each. Its steps look at the host and not at the journal: between two runs a reboot may
// start etcd again, and the address may change once more.
package readdress
