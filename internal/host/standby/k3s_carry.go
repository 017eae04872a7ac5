package standby

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/poll"
	"suffrage/internal/k3s/k3scarry"
	"suffrage/internal/k3s/k3sconfig"
)

// K3sBundle reads the cluster-wide settings, files and manifests that K3s's server would start with.
func (h Host) K3sBundle(ctx context.Context) (k3sconfig.Bundle, error) {
	u, err := h.ReadK3sUnit(ctx, h.ServerUnit())
	if err != nil {
		return k3sconfig.Bundle{}, err
	}
	return u.Bundle(h.K3s.ConfigDir, h.K3s.DataDir)
}

// CompareWithServers says which K3s settings a standby would get from the servers that answer, which
// it would lack, or why it cannot get them. Check reports this host's settings if they cannot be read.
func (h Host) CompareWithServers(ctx context.Context) []Check {
	const name, uncompared = "k3s", ", so its settings were not compared with the servers'"
	switch {
	case h.K3s == nil, h.Servers == nil:
		return nil
	case h.hasDatastoreDir():
		return []Check{skipped(name, "this host is a server already"+uncompared)}
	case len(h.Others) == 0:
		return []Check{skipped(name, "this host is alone in its fleet"+uncompared)}
	case !h.usesSystemd():
		return []Check{skipped(name, "no service runs K3s on this host"+uncompared)}
	}
	if _, err := h.K3sServerSettings(ctx); err != nil {
		return nil
	}
	servers := h.awaitServers(ctx)
	if len(servers) == 0 {
		return []Check{{name, "", Unknown, "not checked: no server's agent answers, so K3s's settings were not compared",
			advice.Run("systemctl status suffrage-agent").On("a server").String()}}
	}
	var unread []Check
	for _, server := range slices.Sorted(maps.Keys(servers)) {
		unread = append(unread, warnUnreadServer(server, servers[server])...)
	}
	servers = maps.Clone(servers)
	if maps.DeleteFunc(servers, func(_ string, f fitness.Facts) bool { return !reportsSettings(f) }); len(servers) == 0 {
		for i := range unread {
			unread[i].State = Unknown
		}
		return unread
	}
	return append(h.compareSettings(ctx, servers), unread...)
}

// reportsSettings reports whether a server's facts include its K3s settings.
func reportsSettings(f fitness.Facts) bool { return f.K3sCarry != nil }

// warnUnreadServer warns of a server whose present settings are not known.
func warnUnreadServer(server string, f fitness.Facts) []Check {
	const name = "k3s"
	i := slices.IndexFunc(f.Probes, func(p fitness.ProbeStatus) bool { return p.Name == name && p.Error != "" })
	switch {
	case i >= 0:
		return []Check{warning(name, "not checked: the agent of the server "+server+" cannot read K3s's present settings: "+f.Probes[i].Error,
			advice.Sudo("suffrage standby check").On(server).String())}
	case !reportsSettings(f):
		return []Check{warning(name, "not checked: the agent of the server "+server+" does not report K3s's settings",
			"try again in a minute")}
	}
	return nil
}

// awaitServers returns the facts of K3s's servers. It retries for a few seconds until one reports its settings,
// because the other agents need a moment to accept a new host.
func (h Host) awaitServers(ctx context.Context) map[string]fitness.Facts {
	for end := time.Now().Add(5 * time.Second); ; {
		servers := h.Servers(ctx)
		anyReports := slices.ContainsFunc(slices.Collect(maps.Values(servers)), reportsSettings)
		if anyReports || time.Now().After(end) || !poll.Sleep(ctx, 500*time.Millisecond) {
			return servers
		}
	}
}

// compareSettings compares this host's settings with those that the servers report.
func (h Host) compareSettings(ctx context.Context, servers map[string]fitness.Facts) []Check {
	const name = "k3s"
	var sources []k3scarry.Source
	hosts := slices.Sorted(maps.Keys(servers))
	for _, server := range hosts {
		f := servers[server]
		sources = append(sources, k3scarry.Source{Host: server, Settings: f.K3sCarry, MayLack: f.Server.Grade == fitness.EtcdOnly})
	}
	own, err := h.K3sBundle(ctx)
	if err != nil {
		return []Check{unknown(name, err)}
	}
	plan := k3scarry.NewPlan(own.Facts(), sources)
	c := ok(name, "it has the cluster-wide settings of the servers "+strings.Join(hosts, ", "))
	if o := plan.Obstacle(h.Entry.Name); o != nil {
		c = wrong(name, o.Problem, o.Remedy)
	} else if len(plan.Carry) > 0 {
		c = ok(name, "with a vote it would get from the servers: "+strings.Join(plan.Carry, ", "))
	}
	return append([]Check{c}, h.warnLacking(ctx, plan.Lacking, sources)...)
}

// warnLacking names the servers' own settings that this host lacks. It does not advise to copy a key
// that K3s does not know.
func (h Host) warnLacking(ctx context.Context, keys []string, servers []k3scarry.Source) (out []Check) {
	const name = "k3s"
	hasFlag := h.newFlagAsker(ctx)
	var lacking []string
	for _, key := range keys {
		var hosts []string
		for _, s := range servers {
			if slices.Contains(s.Settings.Own, key) {
				hosts = append(hosts, s.Host)
			}
		}
		on := strings.Join(hosts, ", ")
		flag, _, _ := strings.Cut(key, "=")
		has, err := k3sconfig.IsKnownFlag(flag), error(nil)
		if !has {
			has, err = hasFlag(flag)
		}
		switch {
		case err != nil:
			out = append(out, warning(name, fmt.Sprintf("not checked: %s is set on %s, and this host will not get it. Suffrage does not know that key, and %v", key, on, err),
				"on "+on+": "+unknownKeyHelp(flag)))
		case !has:
			out = append(out, warning(name, key+" is set on "+on+", but this host's K3s has no such setting", "on "+on+": "+unknownKeyHelp(flag)))
		default:
			lacking = append(lacking, key+" ("+on+")")
		}
	}
	if len(lacking) == 0 {
		return out
	}
	help := "set those that this host needs in " + h.K3sConfigFile()
	if slices.ContainsFunc(keys, func(key string) bool { return strings.HasPrefix(key, "node-taint=") }) {
		help += ". K3s taints only a new Node, so also run: " + advice.Run("kubectl taint node %s KEY=VALUE:EFFECT", h.Entry.Name).String()
	}
	return append(out, warning(name, "with a vote it would not get these settings of the servers: "+strings.Join(lacking, ", "), help))
}
