// Package observe tests the answer of `suffrage observe --k3s` on real etcd with K3s's default
// listeners, on hosts with faults of their disks, links and processes. `make observe-test` runs it.
package observe
