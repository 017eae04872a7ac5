// Package dbview has the JSON types and the text output of the commands for the datastore: its size and repair, its clients, and its
// move between K3s and Suffrage.
package dbview

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/base/text"
	"suffrage/internal/datastore/database"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/show/view"
	"suffrage/membership"
)

// Database is what `suffrage db status -o json` prints. Sizes are in bytes.
type Database struct {
	Members []DatabaseMember `json:"members"`
	// WritesFail is why etcd refuses writes.
	WritesFail string `json:"writes_fail,omitempty"`
	// Growth is that of the fullest member. It is null until a controller has recorded sizes for an hour.
	Growth *membership.Growth `json:"growth"`
	// Prefixes are the largest ones. Overhead is what is in use beside them: older revisions and etcd's own data.
	Prefixes []database.Prefix `json:"prefixes"`
	Overhead int64             `json:"overhead"`
	// Next is the remedy, if one is needed.
	Next []string `json:"next"`
}

// DatabaseMember is one member's database.
type DatabaseMember struct {
	Name string `json:"name"`
	ID   string `json:"id"`
	// Error is why it does not answer.
	Error string `json:"error,omitempty"`
	Size  int64  `json:"size"`
	InUse int64  `json:"in_use"`
	// Quota is 0 if etcd does not report it.
	Quota int64 `json:"quota"`
}

// ReadDatabase reports the sizes, and the top largest prefixes. With top 0 it reads no key.
func ReadDatabase(ctx context.Context, cfg settings.Settings, c *database.Cluster, top int) (d Database, err error) {
	d = Database{Prefixes: []database.Prefix{}, Next: []string{}}
	var fullest membership.Member
	for _, m := range c.View.Members {
		row := DatabaseMember{Name: m.Label(), ID: m.ID, Size: m.DBSize, InUse: m.DBInUse, Quota: m.Quota}
		if m.DBSize == 0 {
			row.Error = m.Error
		} else if fullest.ID == "" || m.LikelyQuota()-m.DBSize < fullest.LikelyQuota()-fullest.DBSize {
			fullest = m
		}
		d.Members = append(d.Members, row)
	}
	slices.SortStableFunc(d.Members, func(a, b DatabaseMember) int { return cmp.Compare(a.Name, b.Name) })
	d.Growth = c.View.Growth(fullest)
	if top > 0 {
		if d.Prefixes, err = c.Prefixes(ctx, top); err != nil {
			return d, fmt.Errorf("%w; to see only the sizes, add --top 0", err)
		}
		d.Overhead = max(0, fullest.DBInUse-liveBytes(d.Prefixes))
	}
	var next advice.Text
	switch d.WritesFail, next = c.View.ExplainWriteFailure(); {
	case d.WritesFail != "":
		d.Next = append(d.Next, next.String())
		if top > 0 && fullest.NearlyFull() && d.Overhead < fullest.DBSize/4 && fullest.DBInUse > fullest.DBSize*3/4 {
			d.Next = append(d.Next, adviseDelete(d.Prefixes, true)...)
		}
	case membership.Fragmented(fullest.DBSize, fullest.DBInUse), fullest.NearlyFull() && fullest.DBInUse < fullest.DBSize*3/4:
		d.Next = append(d.Next, adviseDefrag(cfg))
	case fullest.NearlyFull() && d.Overhead > fullest.DBInUse/2:
		d.Next = append(d.Next, fmt.Sprintf("drop the older revisions: %s", advice.Run("suffrage db repair")))
	case len(c.View.SpaceWarnings()) == 0:
	case top == 0:
		d.Next = append(d.Next, "see what fills it: run this without --top 0")
	case d.Overhead > fullest.DBInUse/2:
		d.Next = append(d.Next, "older revisions fill it: find out who writes so often, or let etcd compact sooner")
	default:
		d.Next = append(d.Next, adviseDeleteOrRaise(d.Prefixes, false, adviseRaise(cfg, sizesOf(c.View), false))...)
	}
	return d, nil
}

// sizesOf sums up what etcd and the agents say about the databases.
func sizesOf(v membership.View) (sizes databaseSizes) {
	for _, m := range v.Members {
		sizes.add(m.DBSize, m.Quota)
	}
	for _, h := range v.Hosts {
		sizes.add(h.DatabaseOnDisk())
	}
	return sizes
}

func liveBytes(prefixes []database.Prefix) (n int64) {
	for _, p := range prefixes {
		n += p.Bytes
	}
	return n
}

// Print writes the members, the growth, the prefixes and the remedy.
func (d Database) Print(w io.Writer) {
	if d.WritesFail != "" {
		fmt.Fprintf(w, "%s\n\n", view.Wrap("WRITES FAIL: "+d.WritesFail, ""))
	}
	var names []string
	for _, m := range d.Members {
		names = append(names, m.Name)
	}
	rows := [][]string{{"MEMBER", "SIZE", "IN USE", "QUOTA", "FULL"}}
	for i, name := range view.ShortNames(names) {
		if m := d.Members[i]; m.Size == 0 {
			rows = append(rows, []string{name, "-", "-", "-", "does not answer"})
		} else {
			rows = append(rows, append([]string{name, view.Bytes(m.Size), view.Bytes(m.InUse)}, quotaCells(m.Size, m.Quota)...))
		}
	}
	view.Table(w, rows)
	growth := "unknown until a controller has recorded sizes for an hour"
	if d.Growth != nil {
		growth = d.Growth.String()
	}
	fmt.Fprintf(w, "\n%s\n", view.Wrap("growth: "+growth, ""))
	if len(d.Prefixes) > 0 {
		fmt.Fprintln(w)
		printPrefixes(w, d.Prefixes)
		fmt.Fprintf(w, "older revisions and etcd's own data: %s\n", view.Bytes(d.Overhead))
	}
	for _, next := range d.Next {
		fmt.Fprintf(w, "\n%s\n", wrapFirstLine("→ "+next))
	}
}

// wrapFirstLine leaves the commands below the first line as they are.
func wrapFirstLine(s string) string {
	first, _, _ := strings.Cut(s, "\n")
	return view.Wrap(first, "") + s[len(first):]
}

func quotaCells(size, quota int64) []string {
	if quota <= 0 {
		return []string{"not told", "-"}
	}
	return []string{view.Bytes(quota), fmt.Sprintf("%d %%", 100*size/quota)}
}

func printPrefixes(w io.Writer, prefixes []database.Prefix) {
	rows := [][]string{{"SIZE", "KEYS", "WRITES", "PREFIX"}}
	for _, p := range prefixes {
		rows = append(rows, []string{view.Bytes(p.Bytes), strconv.FormatInt(p.Keys, 10), strconv.FormatInt(p.Writes, 10), text.Clip(p.Prefix, 52)})
	}
	view.Table(w, rows)
}

// RepairPlan says what a repair will do.
func RepairPlan(p database.Plan, snapshotDir string, agents bool) string {
	var steps []string
	if p.DropTo > 0 && snapshotDir != "" {
		steps = append(steps, "Save a snapshot in "+snapshotDir+".")
	}
	if p.DropFrom < p.DropTo {
		steps = append(steps, fmt.Sprintf("Drop the history of revisions %d to %d. Every key keeps its present value. Clients that watch from an older revision must read again; Kubernetes does that by itself.", p.DropFrom, p.DropTo-1))
	}
	switch {
	case !p.Full:
		if p.DropFrom == p.DropTo {
			steps = append(steps, "Finish the last compaction. There is no history to drop.")
		}
	case p.DropTo > 0:
		steps = append(steps, "Defragment one member after the other, the leader last. A member serves no reads meanwhile.", "Clear the alarm if every member has room.")
	default:
		steps = append(steps, "Clear the alarm, because every member has room.")
	}
	var b strings.Builder
	for i, step := range steps {
		fmt.Fprintf(&b, "%d.%s\n", i+1, view.Wrap(step, "   ")[2:])
	}
	if p.Full && p.DropTo > 0 && !agents {
		fmt.Fprintln(&b, view.Wrap("Without agents Suffrage cannot see the disks. Check with df that each host has room for a second copy of its database.", ""))
	}
	if p.Full && len(p.Absent) > 0 {
		fmt.Fprintln(&b, view.Wrap("warning: "+absentMembers(p), ""))
	}
	return b.String() + "\n"
}

func absentMembers(p database.Plan) string {
	return "no answer from " + strings.Join(p.Absent, ", ") + ", which may raise the alarm again. Repeat this command when it is back, or on its own host if it runs."
}

// Repair is what `suffrage db repair -o json` prints.
type Repair struct {
	database.Repaired
	// Prefixes are the largest ones, if there is still no room.
	Prefixes []database.Prefix `json:"prefixes,omitempty"`
	Next     []string          `json:"next"`
}

// NewRepair adds the next steps to a repair's result. v has the members that it began with, and may have K3s's hosts.
func NewRepair(cfg settings.Settings, done database.Repaired, prefixes []database.Prefix, v membership.View) Repair {
	r := Repair{Repaired: done, Prefixes: prefixes, Next: []string{}}
	slices.SortStableFunc(r.Members, func(a, b database.RepairedMember) int { return cmp.Compare(a.Name, b.Name) })
	sizes, stopped := sizesOf(membership.View{Hosts: v.Hosts}), v.StoppedByQuota()
	for _, m := range done.Members {
		sizes.add(m.Size, m.Quota)
		if m.Obstacle != "" && !m.Room {
			r.Next = append(r.Next, m.Name+" was not defragmented: "+m.Obstacle+" (docs/4-operate/database.md#repair)")
		}
	}
	switch {
	case !done.Writable:
		if absent := strings.Join(done.Plan.Absent, ", "); absent != "" && cfg.Distro().Embedded { // a full K3s cannot start
			r.Next = append(r.Next, "if you restart servers, begin with "+absent+", where etcd does not answer")
		} else if absent != "" {
			r.Next = append(r.Next, "first start "+absent+", or a restart can cost the quorum")
		}
		raise, again := adviseRaise(cfg, sizes, true), fmt.Sprintf("then: %s", advice.Run("suffrage db repair"))
		remedies := adviseDeleteOrRaise(prefixes, true, raise)
		if slices.ContainsFunc(done.Members, func(m database.RepairedMember) bool { return !m.Room && m.Obstacle != "" }) {
			remedies = []string{"or raise the quota " + raise} // a deletion would not shrink the file
		}
		if cfg.Path == "" {
			again += ", with the same flags"
		}
		r.Next = append(append(r.Next, remedies...), again)
	case len(stopped) > 0:
		r.Next = append(r.Next, "the database is still full on "+strings.Join(stopped, ", ")+", which may raise the alarm again. "+
			"If K3s keeps restarting there, raise the quota "+adviseRaise(cfg, sizes, true))
	case !done.Plan.Full:
		r.Next = append(r.Next, adviseDefrag(cfg))
	case len(done.Plan.Absent) > 0:
		r.Next = append(r.Next, absentMembers(done.Plan))
	case cfg.Distro().OwnMember && done.Plan.DropTo == 0 && sizes.lowestQuota > 0:
		r.Next = append(r.Next, fmt.Sprintf("if you raised the quota, give it to later voters too:\n    %s",
			advice.Run("suffrage config set %s %s", settings.KeyQuota, config.Size(sizes.lowestQuota))))
	}
	return r
}

// AdviseOnRestarts adds a way out to the error of a repair, if a full database may be restarting K3s. etcd may then
// never run for long enough, but a higher quota needs no etcd. v is what etcd and the agents have said.
func AdviseOnRestarts(err error, cfg settings.Settings, v membership.View) error {
	isOtherAlarm := func(a membership.Alarm) bool { return a.Kind != "NOSPACE" }
	var next string
	switch full := v.StoppedByQuota(); {
	case !cfg.Distro().Embedded, errors.Is(err, database.ErrUnsafe), slices.ContainsFunc(v.Alarms, isOtherAlarm):
		return err // a restart would not help, or is as unsafe as the repair
	case len(full) > 0:
		next = "K3s keeps restarting while its database is full, as on " + strings.Join(full, ", ") + ". Raise the quota " +
			adviseRaise(cfg, sizesOf(v), true)
	case slices.ContainsFunc(v.Members, membership.Member.NearlyFull):
		next = "K3s keeps restarting while its database is full. If that stops the repair, raise the quota " + adviseRaise(cfg, sizesOf(v), true)
	default: // the alarm of another member stops a server too, even if its own file has room
		next = `if K3s logs "database space exceeded", it keeps restarting: try again until etcd answers (docs/4-operate/database.md#k3s-keeps-restarting)`
	}
	return fmt.Errorf("%w\n%s", err, wrapFirstLine("→ "+next))
}

// Print writes the sizes, the outcome and the next steps.
func (r Repair) Print(w io.Writer) {
	var names []string
	for _, m := range r.Members {
		names = append(names, m.Name)
	}
	rows := [][]string{{"MEMBER", "BEFORE", "SIZE", "IN USE", "QUOTA", "FULL"}}
	for i, name := range view.ShortNames(names) {
		m := r.Members[i]
		rows = append(rows, append([]string{name, view.Bytes(m.Before), view.Bytes(m.Size), view.Bytes(m.InUse)}, quotaCells(m.Size, m.Quota)...))
	}
	view.Table(w, rows)
	if r.Snapshot != "" {
		fmt.Fprintf(w, "\nsnapshot: %s\n", r.Snapshot)
	}
	switch {
	case !r.Writable:
		fmt.Fprint(w, "\nThere is still no room, so the alarm stays.\n\n")
		printPrefixes(w, r.Prefixes)
	case r.Plan.Full:
		fmt.Fprint(w, "\netcd accepts writes again.\n")
	}
	for _, next := range r.Next {
		fmt.Fprintf(w, "\n%s\n", wrapFirstLine("→ "+next))
	}
}

// NoRepair is the result if there was nothing to repair.
func NoRepair() Repair {
	return Repair{Repaired: database.Repaired{Plan: database.Plan{Absent: []string{}}, Members: []database.RepairedMember{}, Writable: true}, Next: []string{}}
}
