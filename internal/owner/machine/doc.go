// Package machine has what root's commands share about the machine that they run on: its services, its
// files, its settings file and its address. It contacts no other host.
package machine
