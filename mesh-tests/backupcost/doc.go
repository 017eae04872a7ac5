// Package backupcost measures what a restore and a bundle cost, on a generated database of Kubernetes objects. It has only
// a benchmark: make bench-backups.
package backupcost
