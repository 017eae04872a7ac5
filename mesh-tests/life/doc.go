// Package life draws the life of a fleet at random, runs it on booted hosts, and judges ten properties after each
// step. Most faults lie between two features, where no scenario looks. README.md describes `make life`.
//
// A [Plan] is a short text. [Draw] makes one from a seed, and [Run] carries it out on the machines of a [Lab], which
// mesh-tests/systemd provides. To add a step, add an entry to the table in kinds.go. To add a set-up, add one to
// setups.go.
package life
