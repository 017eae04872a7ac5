// Package install brings this host into a fleet and takes it out again: init, join and leave. Each is an action whose
// steps package procedure runs, so a second run continues an interrupted one. It never prompts or prints.
package install
