package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"net/netip"
	"net/url"
	"os"
	"os/user"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"suffrage/internal/agent"
	"suffrage/internal/config"
	"suffrage/internal/founding"
	"suffrage/internal/identity"
	"suffrage/internal/member"
	"suffrage/internal/settings"
	"suffrage/internal/view"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/membership/host"
)

// openFounder makes what can make a cluster on this host. Close the client when done.
func openFounder(c *cobra.Command) (founding.Founder, member.Config, *agent.Client, error) {
	var none founding.Founder
	s, key, roster, err := settings.LoadHost(configPath(c))
	if err != nil {
		return none, member.Config{}, nil, err
	}
	m, err := s.MemberConfig()
	if err != nil {
		return none, m, nil, config.Invalid(err)
	}
	if err := checkUser(s, c.CommandPath()); err != nil {
		return none, m, nil, err
	}
	path := configPath(c)
	if err := config.Under("member", m.Validate()); err != nil {
		return none, m, nil, config.Invalid(fmt.Errorf("%s: %w", path, err))
	}
	if err := checkMemberNames(s, m, roster); err != nil {
		return none, m, nil, config.Invalid(fmt.Errorf("%s: %w", path, err))
	}
	agents := agent.NewClient(key, func() *identity.Roster { return roster })
	asked := etcd.DefaultConfig()
	asked.CA, asked.Cert, asked.Key, asked.Timeout = m.CA, m.Cert, m.Key, s.Etcd.Timeout
	return founding.Founder{
		Host: s.Host, Data: s.Data, Datastore: m.DataDir, Snapshots: s.Snapshots.Dir,
		Places: memberLocations(s, m, roster),
		Look:   founding.Look{Standing: agents.Standing, Etcd: asked, Self: m.AdvertisePeer},
	}, m, agents, nil
}

// checkMemberNames says which names no member of a new cluster can have.
func checkMemberNames(s settings.Settings, m member.Config, roster *identity.Roster) error {
	if m.Name != s.Host {
		return fmt.Errorf("member.name is %q, but it must be the host's name, %q", m.Name, s.Host)
	}
	for _, name := range slices.Sorted(maps.Keys(m.InitialCluster)) {
		if err := s.CheckHost(roster, name); err != nil {
			return fmt.Errorf("member.initial_cluster: %w", err)
		}
	}
	return nil
}

// checkUser refuses root where the member and the agent run as another user: root can
// read that one's key, and what it made they could not read. Any other user fails at
// the first file that is not theirs.
func checkUser(s settings.Settings, command string) error {
	if os.Geteuid() != 0 {
		return nil
	}
	path, first := s.Data, ""
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) { // who reads the key is who will have it
		path, first = s.KeyFile(), "suffrage standby prepare, and then "
		info, err = os.Stat(path)
	}
	if err != nil {
		return fmt.Errorf("see whose the files of %s are: %w", s.Host, err)
	}
	uid := info.Sys().(*syscall.Stat_t).Uid
	if uid == 0 {
		return nil
	}
	name := fmt.Sprintf("'#%d'", uid) // as sudo takes it
	if u, err := user.LookupId(strconv.Itoa(int(uid))); err == nil {
		name = u.Username
	}
	return fmt.Errorf("nothing was changed: on %s %s belongs to the user %s, and this command runs as root. That user could not read the new files. Run %ssudo -u %s %s …", s.Host, path, name, first, name, command)
}

// memberLocations are where the etcd of every other host would be: where the settings say
// so, else at its mesh address and the usual ports.
func memberLocations(s settings.Settings, m member.Config, roster *identity.Roster) []founding.Place {
	scheme, _, _ := strings.Cut(m.ListenPeer, ":")
	var out []founding.Place
	for _, h := range roster.Hosts() {
		if h.Name == s.Host {
			continue
		}
		at := func(port uint16) string {
			u := url.URL{Scheme: scheme, Host: netip.AddrPortFrom(h.Address, port).String()}
			return u.String()
		}
		p := founding.Place{Host: h.Name, Peer: at(2380), Client: at(2379)}
		if u := m.InitialCluster[h.Name]; u != "" {
			p.Peer = u
		}
		for _, e := range s.Etcd.Endpoints {
			if u, err := url.Parse(e); err == nil && u.Hostname() == h.Address.String() {
				p.Client = e
			}
		}
		out = append(out, p)
	}
	return out
}

// refusedFounding prints a plan that was refused, and is the command's error.
func refusedFounding(c *cobra.Command, p founding.Plan) error {
	if wantsJSON(c) {
		if err := view.WriteJSON(c.OutOrStdout(), p); err != nil {
			return err
		}
	}
	var text strings.Builder
	for _, r := range p.Refusals {
		fmt.Fprintf(&text, "\n%s\n%s", view.Wrap(r.String(), "  "), view.Wrap("→ "+r.Next, "    "))
	}
	return fmt.Errorf("nothing was changed: cluster %s is refused:%s", p.By, text.String())
}

func confirmFlag(c *cobra.Command) {
	c.Flags().String("confirm", "", "confirm with the exact text that the command shows, for scripts")
}

// askedAgain is how often a host that is at a reset is asked how far that is.
const askedAgain = 3 * time.Second

// checkNotReplaced refuses the start of a member whose cluster another host's reset put a
// new one in place of. While that is not complete the member waits: nobody is on the new
// cluster yet, so the old one may be kept. From then on silence is no answer of that
// host: the reset may be complete by now, and both clusters would live. Of all others,
// those that do not answer within two seconds say nothing.
func checkNotReplaced(ctx context.Context, s settings.Settings, c *cobra.Command, dataDir string, log *slog.Logger) error {
	id, err := member.IdentityOf(dataDir)
	if err != nil {
		return nil // etcd has its own words for such a datastore
	}
	_, key, roster, err := settings.LoadHost(configPath(c))
	if err != nil {
		return nil // a member needs neither key nor roster
	}
	agents := agent.NewClient(key, func() *identity.Roster { return roster })
	defer agents.Close()
	begun := map[string]string{} // by hosts that are at a reset of this cluster: what was said of it last
	wait := func(name, why string) {
		if begun[name] != why {
			begun[name] = why
			log.Warn(why)
		}
	}
	for {
		found := fetchClusterRecords(ctx, s, agents, roster)
		for name, record := range found {
			switch {
			case record == nil || !slices.Contains(record.Replaces, id.Cluster):
				delete(begun, name)
			case record.Made:
				return &exitError{exitFenced, fmt.Errorf("%s: this host's datastore belongs to cluster %s, which was replaced by cluster %s (cluster %s on %s at %s). It must not start again. Move %s aside, and let this host join the new cluster",
					membership.ClusterReplaced, id.Cluster, record.ID, record.By, name, record.At.UTC().Format(time.RFC3339), dataDir)}
			default:
				wait(name, fmt.Sprintf("this host's member waits: a reset that was begun on %s at %s is not complete. It replaces cluster %s by cluster %s. Complete it there, or give it up to keep the old cluster (docs/recovery.md)",
					name, record.At.UTC().Format(time.RFC3339), id.Cluster, record.ID))
			}
		}
		for name := range begun {
			if _, answers := found[name]; !answers {
				wait(name, fmt.Sprintf("%s does not answer. A reset was begun there and may be complete, so this host's member waits for %s. If that host is gone for good, restart this member", name, name))
			}
		}
		if len(begun) == 0 {
			return nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(askedAgain):
		}
	}
}

// fetchClusterRecords are the clusters that the other hosts have on record, nil for none, of all
// that answer within two seconds.
func fetchClusterRecords(ctx context.Context, s settings.Settings, agents *agent.Client, roster *identity.Roster) map[string]*host.Cluster {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	var mu sync.Mutex
	var asked sync.WaitGroup
	out := map[string]*host.Cluster{}
	for _, h := range roster.Hosts() {
		if h.Name == s.Host {
			continue
		}
		asked.Go(func() {
			if st, err := agents.Standing(ctx, h.Name); err == nil {
				mu.Lock()
				defer mu.Unlock()
				out[h.Name] = st.Record
			}
		})
	}
	asked.Wait()
	return out
}
