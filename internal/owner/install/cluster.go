package install

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"net/url"
	"os"
	"os/user"
	"strconv"
	"strings"
	"syscall"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/procedure"
	"suffrage/internal/base/rtt"
	"suffrage/internal/datastore/founding"
	"suffrage/internal/datastore/member"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/hostcheck"
	"suffrage/internal/service/agent"
	"suffrage/membership/etcd"
)

// OpenFounder prepares the creation or reset of a cluster on this host. command names the caller in
// hints. Close the client when done.
func OpenFounder(path string, command advice.Command) (founding.Founder, member.Config, *agent.Client, error) {
	var none founding.Founder
	s, key, roster, err := settings.LoadHost(path)
	if err != nil {
		return none, member.Config{}, nil, err
	}
	m, err := s.MemberConfig()
	if err != nil {
		return none, m, nil, config.Invalid(err)
	}
	if err := CheckUser(s, command); err != nil {
		return none, m, nil, err
	}
	if err := config.Under("member", m.Validate()); err != nil {
		return none, m, nil, config.Invalid(fmt.Errorf("%s: %w", path, err))
	}
	if err := hostcheck.MemberNames(s, m, roster); err != nil {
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

// CheckUser refuses root if the services run as another user, who could not read the new files.
func CheckUser(s settings.Settings, command advice.Command) error {
	if os.Geteuid() != 0 {
		return nil
	}
	path, first := s.Data, ""
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) { // who reads the key is who will have it
		path, first = s.KeyFile(), fmt.Sprintf("%s, and then ", advice.Sudo("suffrage standby prepare"))
		info, err = os.Stat(path)
	}
	if err != nil {
		return fmt.Errorf("see whose the files of %s are: %w", s.Host, err)
	}
	uid := info.Sys().(*syscall.Stat_t).Uid
	if uid == 0 {
		return nil
	}
	name := fmt.Sprintf("#%d", uid) // as sudo takes it
	if u, err := user.LookupId(strconv.Itoa(int(uid))); err == nil {
		name = u.Username
	}
	return advice.Errorf("nothing was changed: on %s %s belongs to the user %s, and this command runs as root. That user could not read the new files. Run %s%s …",
		s.Host, path, name, first, command.As(name))
}

// memberLocations returns where the etcd of each other host would listen. That is the URL in the settings, or else
// the host's address with the usual ports.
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

// waitVoters waits until etcd answers, and all its voters have started.
func (e *Installer) waitVoters(ctx context.Context) error {
	return procedure.Wait(ctx, e.Progress, 2*time.Minute, func(ctx context.Context) string {
		ctx, cancel := rtt.WithTimeout(ctx, 5*time.Second, rtt.Connect+2*rtt.Quorum)
		defer cancel()
		s := e.Settings
		s.Complete() // the list names the endpoints
		client, err := s.Etcd.Client()
		if err != nil {
			return err.Error()
		}
		defer client.Close()
		list, err := client.MemberList(ctx)
		if cause := s.ExplainTimeout(); err != nil && cause != nil {
			return cause.Error()
		}
		if err != nil {
			return fmt.Sprintf("etcd does not answer yet (%s says more)", advice.Run("journalctl -u suffrage-member"))
		}
		for _, m := range list.Members {
			if len(m.ClientURLs) == 0 && !m.IsLearner {
				return "the etcd of " + m.Name + " has not started yet"
			}
		}
		return ""
	})
}
