package dbview

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"suffrage/internal/datastore/move"
	"suffrage/internal/show/view"
)

// MoveResult is what `suffrage cluster adopt` and `cluster release` print with -o json.
type MoveResult struct {
	Host string `json:"host"`
	// Undone: K3s runs on its old datastore again.
	Undone bool `json:"undone"`
	// Voters are those of the etcd that runs now.
	Voters []string `json:"voters"`
	// Kept are the files of the old datastore on this host.
	Kept []string `json:"kept"`
}

// MovePlan describes a move before its confirmation.
func MovePlan(p *move.Plan) string {
	to, voters := move.Endpoint, strings.Join(slices.Sorted(maps.Keys(p.Peers)), ", ")
	notes := []string{"Afterwards 'k3s etcd-snapshot' and K3s's scheduled snapshots do not work, also not to S3. Suffrage's backups take over: see docs/4-operate/snapshots.md.",
		"Keep a copy of K3s's server/token. Scheduled backups will lack it, and a restore needs it."}
	switch {
	case p.Direction == move.Release:
		to = move.Embedded
		notes = []string{"Suffrage's own etcd ends, so its other clients lose it. K3s takes snapshots again."}
	case p.From == move.SQLite:
		notes = append(notes, "Suffrage's etcd keeps its keys, and pauses too. Stop its other clients first.")
	default:
		notes = append(notes, "Other clients of K3s's etcd need new certificates. Each host keeps its present role in K3s.",
			"Before a reboot Suffrage will drain a Node only if you have set kubernetes.kubeconfig: see docs/4-operate/kubernetes.md.")
	}
	if p.KeepElectionTimeout {
		notes = append(notes, "The new etcd keeps K3s's election timeout of 5s, as the shared setting member.election_timeout.")
	}
	lines := []string{
		fmt.Sprintf("1. Fence and stop K3s's server on %s. Pods keep running.", strings.Join(p.Servers, ", ")),
		fmt.Sprintf("2. Copy the data (%s). The old datastore is kept.", view.Bytes(p.Size)),
		fmt.Sprintf("3. Make the new etcd, with votes on %s.", voters),
		"4. Start K3s on it. Until then --undo goes back.",
	}
	var w strings.Builder
	fmt.Fprintf(&w, "K3s moves from %s to %s:\n", p.From, to)
	for _, line := range lines {
		fmt.Fprintln(&w, view.Wrap(line, "  "))
	}
	fmt.Fprintf(&w, "The Kubernetes API, and any virtual IP, will be away for about %d seconds.", int(p.Pause().Seconds()))
	for _, note := range notes {
		w.WriteString("\n" + view.Wrap(note, ""))
	}
	return w.String()
}

// MoveSummary says how a move ended on this host.
func MoveSummary(d move.Direction, r MoveResult) string {
	if r.Undone {
		return fmt.Sprintf("The move is undone on %s. K3s uses its old datastore.\n", r.Host)
	}
	to := move.Endpoint
	if d == move.Release {
		to = move.Embedded
	}
	text := view.Wrap(fmt.Sprintf("%s is done. K3s uses %s, which began with votes on %s.", r.Host, to, strings.Join(r.Voters, ", ")), "") + "\n"
	if len(r.Kept) > 0 {
		text += "The old datastore is kept:\n  " + strings.Join(r.Kept, "\n  ") + "\n"
	}
	return text
}
