package life

import (
	"slices"
	"strings"
)

// readOnly are the commands that change no fleet.
var readOnly = []string{
	"client list", "config check", "config example", "config show", "db status", "decide", "demo", "explain", "history",
	"host firewall", "host list", "host pending", "identity check", "identity request", "identity show", "man", "observe", "operations list",
	"operations show", "plan", "qualify", "replay", "report", "rollout status", "snapshot list", "snapshot restore",
	"snapshot verify", "standby check", "status", "top", "version", "versions",
}

// notSteps lists the other commands that no step types, by their reason. A life still types them if they are advised.
var notSteps = map[string][]string{
	"systemd starts it, and not the owner": {"address", "agent", "controller", "member"},
	"it is for fleets that were set up by hand, and lives begin with init": {
		"cluster accept", "cluster create", "identity ca init", "identity datastore", "identity init", "identity sign",
		"standby prepare", "standby remove"},
	"the set-up docker runs it, to install Suffrage and to control its services": {
		"container install", "container k3s", "container service", "container services", "container setup"},
	"it needs a downgrade of etcd, which only etcd's own tools begin": {"cluster cancel-downgrade"},
	"it answers trouble, so it is typed where Suffrage advises it":    {"operations stop", "operations withdraw"},
}

// runs reports whether a line runs one of these commands of suffrage.
func runs(line string, commands ...string) bool {
	rest, ours := strings.CutPrefix(strings.TrimPrefix(line, "sudo "), "suffrage ")
	return ours && slices.ContainsFunc(commands, func(c string) bool { return strings.HasPrefix(rest+" ", c+" ") })
}
