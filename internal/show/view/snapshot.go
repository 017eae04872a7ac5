package view

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
	"suffrage/snapshots"
)

// PrintSnapshots writes a table for each place. The first one is dir.
func PrintSnapshots(w io.Writer, dir string, files []snapshots.File) {
	place := func(f snapshots.File) string { return cmp.Or(f.Place, dir) }
	if len(files) == 0 || files[0].Place != "" && !strings.Contains(dir, "://") {
		fmt.Fprintf(w, "no snapshots in %s; take one: %s\n", dir, advice.Run("suffrage snapshot save"))
	}
	for len(files) > 0 {
		n := 1
		for n < len(files) && place(files[n]) == place(files[0]) {
			n++
		}
		printPlace(w, place(files[0]), files[:n])
		if files = files[n:]; len(files) > 0 {
			fmt.Fprintln(w)
		}
	}
}

// checked is the column CHECKED.
func checked(f snapshots.File) string {
	switch {
	case f.Doubt != "" && f.State != snapshots.StateBad:
		return "SUSPECT"
	case f.NotChecked != "" && f.State != snapshots.StateBad:
		return "not checked"
	case f.NoChecksum:
		return "no checksum"
	}
	return map[string]string{snapshots.StateSaved: "when saved", snapshots.StateVerified: "now", snapshots.StateForeign: "no", snapshots.StateBad: "BAD"}[f.State]
}

func printPlace(w io.Writer, place string, files []snapshots.File) {
	rows := [][]string{{"TIME (UTC)", "AGE", "HOST", "REVISION", "SIZE", "CHECKED", "FILE"}}
	for _, f := range files {
		host, rev := f.Host, strconv.FormatInt(f.Revision, 10)
		host = cmp.Or(host, "-")
		if f.Revision == 0 {
			rev = "-"
		}
		name := text.Line(strings.TrimPrefix(f.Name(), place+":"))
		rows = append(rows, []string{f.Time.Format(time.DateTime), text.Age(time.Since(f.Time)), host, rev, Bytes(f.Size), checked(f), name})
	}
	fmt.Fprintf(w, "%s:\n", place)
	Table(w, rows)
	suspect, unchecked := map[string][]string{}, map[string][]string{} // the names, by the reason
	for _, f := range files {
		if why := describeDoubt(f.Doubt); f.Doubt != "" {
			suspect[why] = append(suspect[why], text.Line(f.Name()))
		}
		if f.Problem != "" {
			fmt.Fprintf(w, "\n%s\n%s\n", text.Line(f.Name()), Wrap(f.Problem, "  "))
		} else if f.NotChecked != "" {
			unchecked[f.NotChecked] = append(unchecked[f.NotChecked], text.Line(f.Name()))
		}
	}
	printByReason(w, "suspect", suspect)
	printByReason(w, "not checked", unchecked)
}

// describeDoubt says in a sentence why a backup is suspect.
func describeDoubt(d snapshots.Doubt) string { return "It is not proven, because " + d.Reason() + "." }

// printByReason writes each reason once, below the first of its names.
func printByReason(w io.Writer, label string, names map[string][]string) {
	for _, why := range slices.Sorted(maps.Keys(names)) {
		which := names[why][0]
		if n := len(names[why]); n > 1 {
			which += fmt.Sprintf(" and %d more", n-1)
		}
		fmt.Fprintf(w, "\n%s: %s\n", label, which)
		for line := range strings.SplitSeq(text.Lines(why), "\n") {
			fmt.Fprintln(w, Wrap(line, "  "))
		}
	}
}

// Verified is what `suffrage snapshot verify -o json` prints.
type Verified struct {
	Path string `json:"path"`
	OK   bool   `json:"ok"`
	// Problem is why it is not ok.
	Problem string           `json:"problem,omitempty"`
	Facts   *snapshots.Facts `json:"facts"`
	// Warnings are what to know before a restore.
	Warnings []string `json:"warnings,omitempty"`
	// Doubt is why a backup is suspect although it is intact. It is absent if nothing is known against it.
	Doubt snapshots.Doubt `json:"doubt,omitempty"`
	// Drill is null without --drill.
	Drill *snapshots.Drilled `json:"drill"`
	// Bundle is what a bundle has beside its snapshot.
	Bundle *BundleContent `json:"bundle,omitempty"`
}

// PrintVerified writes the facts of an intact snapshot.
func PrintVerified(w io.Writer, v Verified) {
	f := v.Facts
	version := cmp.Or(f.StorageVersion, "not told (etcd before 3.6)")
	verdict := "is intact"
	if f.NoChecksum {
		verdict = "can be restored"
	}
	fmt.Fprintf(w, "ok: %s %s\n", v.Path, verdict)
	rows := [][]string{
		{"  size", fmt.Sprintf("%s (%d bytes)", Bytes(f.Size), f.Size)},
		{"  sha256", cmp.Or(f.SHA256, "not checked: it has none")},
		{"  revision", fmt.Sprintf("%d, compacted up to %d", f.Revision, f.CompactRevision)},
		{"  keys", strconv.FormatInt(f.Keys, 10)},
		{"  hash", fmt.Sprintf("%d (%s)", f.HashKV, advice.Run("etcdctl endpoint hashkv --rev %d", f.Revision))},
		{"  schema", version},
	}
	if f.Entry != "" {
		rows = append(rows, []string{"  database", f.Entry})
	}
	if f.NoChecksum && f.LogProblem == "" {
		rows = append(rows, []string{"  log", "adds " + text.Count(f.Replayed, "request") + " to the database"})
	}
	if f.Auth {
		rows = append(rows, []string{"  users", "etcd's authentication is on"})
	}
	Table(w, rows)
	if v.Bundle != nil {
		v.Bundle.print(w)
	}
	if d := v.Drill; d != nil {
		fmt.Fprintf(w, "ok: etcd started from it in %.1f s and has the same keys, revision and hash; it was stopped and removed\n", float64(d.Serving)/1000)
	}
	PrintWarnings(w, *f)
	PrintDoubt(w, v.Doubt)
}

// WarnOfDoubt is for a suspect backup.
func WarnOfDoubt(d snapshots.Doubt) string {
	return "WARNING: this backup is suspect. " + describeDoubt(d) + " Prefer a good one, for example another host's."
}

// PrintDoubt warns of a suspect backup. It writes nothing for a good one.
func PrintDoubt(w io.Writer, d snapshots.Doubt) {
	if d != "" {
		fmt.Fprintln(w, Wrap(WarnOfDoubt(d), ""))
	}
}

// PrintWarnings writes what the owner has to know before a backup is restored.
func PrintWarnings(w io.Writer, f snapshots.Facts) {
	for _, warning := range f.Warnings() {
		fmt.Fprintln(w, Wrap("warning: "+warning, ""))
	}
}

// PrintRestored writes the result of a restore and the next steps.
func PrintRestored(w io.Writer, r snapshots.Restored) {
	fmt.Fprintf(w, "restored: %s, member %s of a new cluster of %s\n", r.Dir, r.Member, strings.Join(slices.Sorted(maps.Keys(r.Cluster)), ", "))
	fmt.Fprintf(w, "revision %d (the snapshot's %d, raised by %d), %d keys\n\nnext:\n", r.Revision, r.From.Revision, r.Revision-r.From.Revision, r.From.Keys)
	steps := []string{
		"check that no member of the old cluster runs on any host",
		fmt.Sprintf("set member.data_dir to %s, give that directory to the user that runs the member, and start it: %s",
			r.Dir, advice.Run("suffrage member")),
		fmt.Sprintf("accept the new cluster, or Suffrage refuses everything (cluster-replaced): %s; %s shows the ID",
			advice.Run("suffrage cluster accept CLUSTER-ID"), advice.Run("suffrage status")),
	}
	if os.Getuid() != 0 {
		steps[1] = fmt.Sprintf("set member.data_dir to %s and start the member as this user: %s", r.Dir, advice.Run("suffrage member"))
	}
	if len(r.Cluster) > 1 {
		steps = slices.Insert(steps, 1, "restore the same file on the other hosts with --token "+r.Token+" and the same --initial-cluster and --bump-revision")
	}
	if r.From.Auth {
		steps = append(steps, "etcd's authentication is on, with the old users: set etcd.user and etcd.password_file")
	}
	for i, s := range steps {
		fmt.Fprintf(w, "  %d. %s\n", i+1, strings.TrimPrefix(Wrap(s, "     "), "     "))
	}
}
