// Package observe tests the answer of `suffrage observe --k3s` on real etcd with K3s's default
// listeners, on hosts with slow disks and slow links. `make observe-test` runs it.
package observe
