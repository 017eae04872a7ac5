// Package install brings this host into a fleet and takes it out again: init, join and leave. A second run
// continues an interrupted one. It never prompts or prints.
package install
