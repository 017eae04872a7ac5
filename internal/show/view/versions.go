package view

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

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/advice"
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

// ReadVersions asks etcd and the agents for their versions.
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
	ctx, cancel := f.Settings.WithEtcdTimeout(ctx)
	defer cancel()
	// One member is enough, also without a quorum.
	tried, err := etcd.DryRuns(ctx, f.KV, clientv3.WithSerializable())
	if err != nil {
		v.unknown = err
		return v, nil
	}
	v.markUntried(tried)
	return v, nil
}

// Print writes a table of the versions.
func (v Versions) Print(w io.Writer) {
	var names []string
	for _, p := range v.Programs {
		names = append(names, p.Host)
	}
	names = ShortNames(names)
	rows, untried := [][]string{{"PROGRAM", "HOST", "VERSION", "SINCE", "REPORT"}}, false
	for i, p := range v.Programs {
		text := cmp.Or(p.Version, "not reported")
		if p.Next != "" {
			text += ", next " + p.Next
		}
		if p.Untried {
			text, untried = text+" *", true
		}
		since := "not reported"
		if !p.Since.IsZero() {
			since = Ago(p.Since, v.At)
		}
		rows = append(rows, []string{p.Program, names[i], text, since, Ago(p.Reported, v.At)})
	}
	Table(w, rows)
	if untried {
		fmt.Fprintln(w, "\n"+Wrap(fmt.Sprintf("* This fleet has not yet run this version in dry-run. To see what it would do: %s",
			advice.Run("suffrage mode dry-run")), ""))
	}
	if v.unknown != nil {
		fmt.Fprintln(w, "\n"+Wrap("Which versions this fleet has run in dry-run is not known: "+v.unknown.Error(), ""))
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
		if !in.View.HasAgents() {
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

// markUntried marks the versions of Suffrage that are not among those that this fleet has run in dry-run.
func (v *Versions) markUntried(tried []string) {
	v.DryRuns = append([]string{}, tried...) // never null if it is known
	for i := range v.Programs {
		p := &v.Programs[i]
		p.Untried = p.Program == "suffrage" && p.Version != "" && !slices.Contains(tried, p.Version)
	}
}

// RunningVersions lists each version of these programs that runs in the fleet, as "etcd 3.6.10".
func RunningVersions(v membership.View, programs ...string) (out []string) {
	for _, program := range programs {
		for i, h := range v.Hosts {
			one := membership.View{Hosts: v.Hosts[i : i+1], Members: v.Members} // spares a search for the host
			running := membership.Upgrade{What: program}.On(one, h.Name)
			if name := program + " " + running; running != "" && !slices.Contains(out, name) {
				out = append(out, name)
			}
		}
	}
	return out
}

// DryRunSaveInterval is how much watched time a controller collects for one write to etcd. A
// controller that stops loses at most this much.
const DryRunSaveInterval = 10 * time.Minute
