// Package writes holds the model of a write's time against real etcd, with a client at each voter. make bench-writes
// runs it, and docs/7-background/performance.md has the results.
package writes
