package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/fleet"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

// Versions are what `suffrage versions -o json` prints.
type Versions struct {
	At time.Time `json:"at"`
	// DryRuns are the versions of Suffrage that have decided in dry-run in this fleet, the newest
	// last; null if that is unknown.
	DryRuns []string `json:"dry_runs"`
	// Programs are sorted by program, then by host.
	Programs []Program `json:"programs"`

	unknown error // why DryRuns is null
}

// Program is a program on a host.
type Program struct {
	// Program is "suffrage", "etcd", "k3s" or "linux".
	Program string `json:"program"`
	Host    string `json:"host"`
	// Version is what runs; absent if nobody reports it.
	Version string `json:"version,omitempty"`
	// Next is what the next start would run, if that is another version.
	Next string `json:"next,omitempty"`
	// Untried: this version of Suffrage has not decided in dry-run in this fleet.
	Untried bool `json:"untried,omitempty"`
	// Since is when it started; absent if nobody reports it.
	Since time.Time `json:"since,omitzero"`
	// Reported is when this was reported; absent if it never was.
	Reported time.Time `json:"reported,omitzero"`
}

func newVersionsCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "versions",
		Short: "Show which versions run on each host, and since when",
		Long: `Shows the versions of Suffrage, etcd, K3s and the kernel on each host, since when
they run, and how old the report is. A "*" marks a version of Suffrage that this
fleet has not yet run in dry-run.

It asks etcd and the agents, and works without a quorum. If an agent does not answer,
it shows what the controller on this host recorded last. It changes nothing.`,
		Example: "  suffrage versions\n  suffrage versions -o json",
		Args:    cobra.NoArgs,
		RunE: withFleet(func(c *cobra.Command, f *fleet.Client, _ []string) error {
			f.CheckSplit(c.Context())
			stop := f.ReportSlowGather()
			v, err := ReadVersions(c.Context(), f)
			stop()
			if err != nil {
				return err
			}
			if wantsJSON(c) {
				return printJSON(c.OutOrStdout(), v)
			}
			v.print(c.OutOrStdout())
			return nil
		}),
	}
}

func ReadVersions(ctx context.Context, f *fleet.Client) (Versions, error) {
	in, err := f.Gather(ctx, f.NewGatherer(nil))
	if err != nil {
		return Versions{}, err
	}
	var recorded membership.Inputs
	if slices.ContainsFunc(in.View.Hosts, func(h membership.Host) bool { return !h.Reachable }) {
		recorded = newestInputs(f.Settings.RecordsDir())
	}
	v := versionsOf(in, recorded)
	ctx, cancel := context.WithTimeout(ctx, f.Settings.Etcd.Timeout.Std())
	defer cancel()
	// One member is enough, also without a quorum.
	tried, err := etcd.DryRuns(ctx, f.KV, clientv3.WithSerializable())
	if err != nil {
		v.unknown = err
		return v, nil
	}
	v.mark(tried)
	return v, nil
}

// mark marks the versions of Suffrage that are not among those that this fleet has run in dry-run.
func (v *Versions) mark(tried []string) {
	v.DryRuns = append([]string{}, tried...) // never null if it is known
	for i := range v.Programs {
		p := &v.Programs[i]
		p.Untried = p.Program == "suffrage" && p.Version != "" && !slices.Contains(tried, p.Version)
	}
}

// newestInputs are those of the newest decision that a controller recorded on this host, if any.
func newestInputs(dir string) membership.Inputs {
	files, _ := filepath.Glob(filepath.Join(dir, "*.inputs.json")) // sorted, by time
	if len(files) == 0 {
		return membership.Inputs{}
	}
	data, err := os.ReadFile(files[len(files)-1])
	if err != nil {
		return membership.Inputs{}
	}
	in, _ := membership.ReadInputs(data) // else nobody knows
	return in
}

// versionsOf lists the programs of the hosts. recorded tells of those whose agents do not answer.
func versionsOf(in, recorded membership.Inputs) Versions {
	v := Versions{At: in.Now}
	add := func(p Program, since int64, reported time.Time) {
		if since != 0 {
			p.Since = time.UnixMicro(since).UTC()
		}
		if p.Version != "" {
			p.Reported = reported
		}
		v.Programs = append(v.Programs, p)
	}
	for _, h := range in.View.Hosts {
		if in.View.Trips != nil { // no host runs an agent
			break
		}
		now, reported := h, in.Now
		if was, known := recorded.View.HostNamed(h.Name); known && !h.Reachable {
			now, reported = was, recorded.Now
			if !was.Reachable {
				reported = was.Since
			}
		}
		view := membership.View{Hosts: []membership.Host{now}}
		add(Program{Program: "suffrage", Host: h.Name, Version: now.Software}, now.Facts.Started, reported)
		add(Program{Program: "linux", Host: h.Name, Version: now.Facts.System.Kernel}, now.Facts.System.Booted, reported)
		kube := Program{Program: "k3s", Host: h.Name, Version: membership.Upgrade{What: membership.K3s}.On(view, h.Name)}
		if kube.Next = now.Facts.K3s; kube.Next == kube.Version {
			kube.Next = ""
		}
		if kube.Version != "" || in.Policy.Distro().Embedded {
			add(kube, now.Facts.K3sStarted, reported)
		}
	}
	for _, m := range in.View.Members {
		since := int64(0)
		if h, _ := in.View.HostNamed(m.Host); h.Facts.Member != nil {
			since = h.Facts.Member.Started
		}
		add(Program{Program: "etcd", Host: m.Label(), Version: m.Version}, since, in.Now)
	}
	order := []string{"suffrage", "etcd", "k3s", "linux"}
	slices.SortFunc(v.Programs, func(a, b Program) int {
		return cmp.Or(slices.Index(order, a.Program)-slices.Index(order, b.Program), strings.Compare(a.Host, b.Host))
	})
	return v
}

func (v Versions) print(w io.Writer) {
	var names []string
	for _, p := range v.Programs {
		names = append(names, p.Host)
	}
	names = shortNames(names)
	rows, untried := [][]string{{"PROGRAM", "HOST", "VERSION", "SINCE", "REPORT"}}, false
	for i, p := range v.Programs {
		text := or(p.Version, "not reported")
		if p.Next != "" {
			text += ", next " + p.Next
		}
		if p.Untried {
			text, untried = text+" *", true
		}
		since := "not reported"
		if !p.Since.IsZero() {
			since = ago(p.Since, v.At)
		}
		rows = append(rows, []string{p.Program, names[i], text, since, ago(p.Reported, v.At)})
	}
	table(w, rows)
	if untried {
		fmt.Fprintln(w, "\n"+wrap("* This fleet has not yet run this version in dry-run. To see what it would do: suffrage mode dry-run", ""))
	}
	if v.unknown != nil {
		fmt.Fprintln(w, "\n"+wrap("Which versions this fleet has run in dry-run is not known: "+v.unknown.Error(), ""))
	}
}
