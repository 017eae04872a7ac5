package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	etcdversion "go.etcd.io/etcd/api/v3/version"

	"suffrage/deploy"
	"suffrage/internal/config"
	"suffrage/internal/fleet"
	"suffrage/internal/identity"
	"suffrage/internal/settings"
	"suffrage/internal/standby"
	"suffrage/membership/host"
)

// entering is a host that becomes the first one of a fleet, or enters one. What is done already is left as
// it is, so the same command goes on after an interruption.
type entering struct {
	c        *cobra.Command
	path     string // of the settings file
	there    bool   // it exists
	s        settings.Settings
	uid, gid int // of the user that the services run as
	dry      bool
	k3s      *k3sHere // nil: K3s runs no etcd here, and no agent
}

func enterFlags(c *cobra.Command) {
	c.Flags().String("name", "", "this host's name in the fleet (default: its host name)")
	c.Flags().String("address", "", "address at which the other hosts reach this one (default: detected)")
}

func newEntering(c *cobra.Command) (*entering, error) {
	e := &entering{c: c, path: configPath(c)}
	e.dry, _ = c.Flags().GetBool("dry-run")
	if os.Geteuid() != 0 && !e.dry {
		return nil, config.Invalid(fmt.Errorf("only root can set up a host: sudo %s", c.CommandPath()))
	}
	var err error
	if e.s, err = settings.Read(e.path); errors.Is(err, fs.ErrNotExist) {
		e.s, err = settings.Default(), nil
		e.s.Path = e.path
	} else {
		e.there = true
	}
	if err != nil {
		return nil, config.Invalid(err)
	}
	if !e.s.Distro().MovesVotes {
		return nil, config.Invalid(fmt.Errorf("%s has flavour: %s, and this command is for a fleet whose etcd Suffrage or K3s runs: see docs/your-etcd.md", e.path, e.s.Flavour))
	}
	if !e.there || e.s.Distro().Embedded {
		if e.k3s, err = findK3s(c.Context()); err != nil {
			return nil, err
		}
	}
	if e.k3s != nil && e.k3s.refused != nil {
		return nil, fmt.Errorf("nothing was changed: %s: %w; then run the same command again", e.k3s.unit, e.k3s.refused)
	}
	if err := e.named(); err != nil {
		return nil, config.Invalid(err)
	}
	e.s.Complete()
	if e.s.Distro().Embedded {
		return e, nil // its services run as root
	}
	u, err := user.Lookup("suffrage")
	if err != nil && !e.dry && e.k3s == nil {
		return nil, errors.New("the services run as the user suffrage, and there is none: sudo useradd --system --home /var/lib/suffrage --shell /usr/sbin/nologin suffrage")
	}
	if err == nil {
		uid, err1 := strconv.Atoi(u.Uid)
		gid, err2 := strconv.Atoi(u.Gid)
		if err := errors.Join(err1, err2); err != nil {
			return nil, err
		}
		e.uid, e.gid = uid, gid
	}
	return e, nil
}

// named chooses the host's name: that of its Node where K3s runs.
func (e *entering) named() error {
	given, _ := e.c.Flags().GetString("name")
	switch {
	case e.s.Host != "" && given != "" && given != e.s.Host:
		return fmt.Errorf("%s has the name %s for this host, and --name says %s: leave --name out, or correct the file", e.path, e.s.Host, given)
	case e.s.Host != "":
	case e.k3s != nil && e.k3s.server && given != "" && given != e.k3s.node:
		return fmt.Errorf("K3s calls this host %s, and --name says %s: leave --name out", e.k3s.node, given)
	case e.k3s != nil && e.k3s.server && strings.Contains(e.k3s.node, "."):
		return fmt.Errorf("K3s calls this host %s, and names in Suffrage have no dots: set node-name in K3s's settings. For that this server must leave K3s's cluster and join again", e.k3s.node)
	case given != "":
		e.s.Host = given
	case e.k3s != nil && !strings.Contains(e.k3s.node, "."):
		e.s.Host = e.k3s.node
	default:
		full, err := os.Hostname()
		if err != nil {
			return err
		}
		e.s.Host, _, _ = strings.Cut(strings.ToLower(full), ".")
	}
	return nil
}

// withK3s makes this a host of a fleet whose etcd K3s runs. Its services run as root, and so its files are root's.
func (e *entering) withK3s() error {
	if e.k3s == nil {
		return errors.New("K3s runs this fleet's etcd, and K3s does not run on this host: start it, then run the same command again")
	}
	if !e.there {
		e.s = e.k3s.on(e.s)
	}
	e.s.Complete()
	e.uid, e.gid = 0, 0
	if _, err := os.Stat(e.s.KeyFile()); err != nil || e.dry {
		return nil
	}
	return os.Chown(e.s.KeyFile(), 0, 0)
}

func (e *entering) say(format string, args ...any) {
	fmt.Fprintf(e.c.ErrOrStderr(), format+"\n", args...)
}

// entry is this host as it will be on the list.
func (e *entering) entry(key *identity.Key, address netip.Addr) (identity.RosterHost, error) {
	h := identity.RosterHost{Name: e.s.Host, Address: address, Port: identity.DefaultPort, Fingerprint: key.Fingerprint()}
	if err := h.Validate(); err != nil {
		return h, config.Invalid(fmt.Errorf("this host cannot be on the list of hosts: %w: choose with --name and --address", err))
	}
	return h, nil
}

// key is this host's, which is made where there is none.
func (e *entering) key() (*identity.Key, error) {
	key, err := identity.LoadKey(e.s.KeyFile())
	if err == nil && !e.dry { // an earlier run may have been killed before the key had its owner
		return key, os.Chown(e.s.KeyFile(), e.uid, e.gid)
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return key, err
	}
	if key, err = identity.GenerateKey(); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(e.s.Dir, 0o755); err != nil {
		return nil, err
	}
	if err := key.Save(e.s.KeyFile()); err != nil {
		return nil, err
	}
	return key, os.Chown(e.s.KeyFile(), e.uid, e.gid)
}

// keep writes what the fleet gave this host: its list, its certificates, and the settings if there are none.
func (e *entering) keep(list *identity.List, authority, certificate []byte) error {
	for name, data := range map[string][]byte{"ca.crt": authority, "host.crt": certificate} {
		if err := e.put(filepath.Join(e.s.Dir, name), data); err != nil {
			return err
		}
	}
	if !e.there {
		e.arm()
		if err := e.put(e.path, []byte(writtenSettings(e.c.CommandPath(), e.s))); err != nil {
			return err
		}
	}
	return e.keepList(list)
}

// writtenSettings are the settings that a command writes where there are none.
func writtenSettings(command string, s settings.Settings) string {
	text := fmt.Sprintf("# Written by '%s'. 'suffrage config example' prints every setting.\nhost: %s\n", command, s.Host)
	switch {
	case s.Distro().Embedded:
		text += k3sSettings(s.K3s)
	case s.Agent.Unit != "":
		text += "agent:\n  unit: " + s.Agent.Unit + "\n"
	}
	return text
}

// arm lets this host's agent start and stop its etcd when a controller orders it. In dry-run no controller does.
// The agent needs polkit for that, and would not start without it.
func (e *entering) arm() {
	if !e.s.Distro().OwnMember {
		return
	}
	if _, err := os.Stat("/etc/polkit-1/rules.d"); err != nil {
		e.say("polkit is not installed, so Suffrage cannot move votes to or from this host. For what is missing, run: sudo suffrage standby check")
		return
	}
	e.s.Agent.Unit = e.s.Distro().ServerUnit
}

func (e *entering) keepList(list *identity.List) error {
	from := e.s.HostList()
	if err := from.Write(list); err != nil {
		return err
	}
	// The agent replaces the list.
	return errors.Join(os.Chown(filepath.Dir(from.List), e.uid, e.gid), os.Chown(from.List, e.uid, e.gid))
}

func (e *entering) put(path string, data []byte) error {
	if old, err := os.ReadFile(path); err == nil && bytes.Equal(old, data) {
		return nil
	}
	return identity.ReplaceFile(path, data, 0o644)
}

// start lays down the units and starts them. A host that is no first voter gets a fence, and no member.
func (e *entering) start(units ...string) error {
	h, err := standbyOf(e.c)
	if err != nil {
		return err
	}
	if h.K3s != nil && e.k3s != nil {
		h.K3s.Server, h.K3s.TokenFile = e.k3s.join.Server, e.k3s.join.TokenFile
	}
	if _, err := h.Prepare(e.c.Context(), false); err != nil {
		return err
	}
	all := append([]string{"suffrage-agent.service", "suffrage-controller.service"}, units...)
	if h.Founder && host.Fenced(e.s.Data) == nil { // its vote may have moved away since
		all = append(all, "suffrage-member.service")
	}
	return systemctl(e.c.Context(), append([]string{"start"}, all...)...)
}

// todo says what K3s still lacks on this host before it can be given a vote, and what only the owner can decide.
func (e *entering) todo() {
	if e.k3s == nil || !e.s.Distro().Embedded {
		return
	}
	h, err := standbyOf(e.c)
	if err != nil {
		return
	}
	h.Report = nil // its agent has just begun to measure
	for _, k := range h.Check(e.c.Context()) {
		if k.State != standby.OK && (k.Name == "k3s" || k.Name == "program") {
			e.say("For you to decide: %s. To change it: %s", k.Found, k.Help)
		}
	}
}

// The authority's unit, and where it is laid down where no package has brought it.
const (
	authorityUnit = "suffrage-authority.service"
	unitDir       = "/usr/local/lib/systemd/system"
)

// startAuthority starts the authority, and at every boot. Where no package has brought its unit, that is laid
// down first.
func (e *entering) startAuthority() error {
	if exec.CommandContext(e.c.Context(), "systemctl", "cat", authorityUnit).Run() != nil {
		text, err := deploy.Systemd.ReadFile("systemd/" + authorityUnit)
		if err != nil {
			return err
		}
		if err := errors.Join(os.MkdirAll(unitDir, 0o755), e.put(filepath.Join(unitDir, authorityUnit), text), systemctl(e.c.Context(), "daemon-reload")); err != nil {
			return err
		}
	}
	return systemctl(e.c.Context(), "enable", "--quiet", "--now", authorityUnit)
}

func systemctl(ctx context.Context, args ...string) error {
	out, err := exec.CommandContext(ctx, "systemctl", args...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("systemctl %s: %w: %s; correct that, then run the same command again", strings.Join(args, " "), err, bytes.TrimSpace(out))
	}
	return nil
}

// waitReady asks again and again until something is so. After two seconds it says what it waits for, and again
// when that changes.
func waitReady(parent context.Context, progress fleet.Progress, most time.Duration, ready func(context.Context) (why string)) error {
	ctx, cancel := context.WithTimeout(parent, most)
	defer cancel()
	began, last := time.Now(), ""
	for {
		why := ready(ctx)
		if why == "" {
			return nil
		}
		if why != last && time.Since(began) > fleet.SlowAfter {
			progress.Printf("Waiting: %s", why)
			last = why
		}
		select {
		case <-ctx.Done():
			if parent.Err() != nil {
				return fmt.Errorf("stopped while waiting: %s; to continue, run the same command again", why)
			}
			return fmt.Errorf("still not ready after %s: %s; to continue, run the same command again", most, why)
		case <-time.After(300 * time.Millisecond):
		}
	}
}

// votes waits until etcd answers, and all its voters have started.
func (e *entering) votes() error {
	return waitReady(e.c.Context(), progressOf(e.c), 2*time.Minute, func(ctx context.Context) string {
		ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		s := e.s
		s.Complete() // the list is there by now
		client, err := s.Etcd.Client()
		if err != nil {
			return err.Error()
		}
		defer client.Close()
		list, err := client.MemberList(ctx)
		if err != nil {
			return "etcd does not answer yet (journalctl -u suffrage-member says more)"
		}
		for _, m := range list.Members {
			if len(m.ClientURLs) == 0 && !m.IsLearner {
				return "the etcd of " + m.Name + " has not started yet"
			}
		}
		return ""
	})
}

// etcdVersion is what a new host has to have too: voters of two versions are not allowed.
var etcdVersion = etcdversion.Version
