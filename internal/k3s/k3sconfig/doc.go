// Package k3sconfig reads K3s's settings as K3s does, and writes what Suffrage adds to them. It never edits the owner's files.
//
// K3s takes a flag from its variables, its config.yaml, the drop-ins and its command line. Unit.Settings merges these in K3s's
// order, and remembers where each value is from. The files in testdata have the answers of a real K3s.
//
//	reader.go, files.go, args.go, environment.go, expand.go    read the sources
//	grammar.go, flags.go                                       K3s's flags, and which of them all servers must share
//	obstacles.go, commandline.go, conflict.go                  settings with which K3s would not start or join
//	home.go, additions.go, additionfiles.go                    write what package additions has decided
//	bundle.go, carry*.go, saved.go                             bring a server's settings to a new or a restored one
//	agent.go                                                   make the settings of K3s's agent from a server's
//
// Words:
//
//	Bundle    the cluster-wide settings that a server sends to a new one
//	Delivery  what the new server has to write of a bundle
//	Carried   what a host has got that way
package k3sconfig
