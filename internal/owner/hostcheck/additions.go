package hostcheck

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"suffrage/fitness"
	"suffrage/internal/host/guest"
	"suffrage/internal/host/standby"
	"suffrage/membership/host"
)

// updateTimeout limits how long Suffrage's additions delay a start of K3s.
const updateTimeout = 15 * time.Second

// UpdateAdditions updates Suffrage's additions to K3s's settings just before K3s starts. It writes problems and errors
// to K3s's log, because neither may stop that start.
func UpdateAdditions(ctx context.Context, h standby.Host, log io.Writer) {
	if h.K3s == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, updateTimeout)
	defer cancel()
	if sign := h.FindMissingDisk(ctx); sign != "" { // it would pass for a host that has to join
		fmt.Fprintf(log, "K3s on %s lacks its disk: %s\n  → Mount that disk\n", h.Entry.Name, sign)
		return
	}

	var problems []fitness.K3sProblem
	k, err := h.Guest(ctx)
	if err == nil {
		problems, err = k.Update(ctx, guest.Facts{IsStopped: true, FetchCA: guest.FetchCA})
	}
	if err != nil {
		fmt.Fprintf(log, "warning: K3s on %s starts with Suffrage's previous additions to its settings: %v\n", h.Entry.Name, err)
	}
	for _, p := range problems {
		fmt.Fprintf(log, "%s\n  → %s\n", p.Text, p.Next)
	}
}

// SeedServerCache gives K3s's agent a server just before it starts, if it knows none that answers. It says so in K3s's log.
func SeedServerCache(ctx context.Context, k guest.K3s, log io.Writer) {
	ctx, cancel := context.WithTimeout(ctx, updateTimeout)
	defer cancel()
	servers, err := k.SeedServerCache(ctx, guest.Facts{FetchCA: guest.FetchCA, CheckAPI: guest.CheckAPI})
	if err != nil {
		fmt.Fprintf(log, "warning: the K3s agent on %s starts with the servers that it knows: %v\n", k.Name, err)
	} else if len(servers) > 0 {
		fmt.Fprintf(log, "the K3s agent on %s knows no server that answers, so it also tries %s\n", k.Name, strings.Join(servers, ", "))
	}
}

// CheckAdditions lists what Suffrage adds to the settings of K3s's two units, and the problems of K3s's next start.
// The host's other checks report settings that cannot be read.
func CheckAdditions(ctx context.Context, h standby.Host) (out []standby.Check) {
	if h.K3s == nil || !host.SystemdUnit.MatchString(h.Unit) {
		return nil
	}
	k, err := h.Guest(ctx)
	if err != nil {
		return nil
	}
	facts, _ := k.AskEtcd(ctx) // status reports an etcd that is down
	facts.FetchCA = guest.FetchCA
	lines, problems, err := k.List(ctx, facts)
	if err != nil {
		return []standby.Check{{Name: "added", State: standby.Skipped, Found: "not checked: " + err.Error()}}
	}
	for _, unit := range []string{k.Server.Name, k.Agent.Name} {
		for _, line := range lines[unit] {
			out = append(out, standby.Check{Name: "added", Subject: unit, State: standby.OK, Found: line})
		}
	}
	for _, p := range problems {
		state := standby.Warning
		if p.FailsStart {
			state = standby.Wrong
		}
		out = append(out, standby.Check{Name: "k3s", State: state, Found: p.Text, Help: p.Next})
	}
	return out
}
