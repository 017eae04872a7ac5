// Package mover has the steps that one host runs for "cluster adopt" and "cluster release", which move K3s's
// data to Suffrage's etcd and back. Package move coordinates the hosts. The list of steps is in steps.go.
package mover
