package recovery

import (
	"context"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"suffrage/internal/base/durable"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/poll/polltest"
	"suffrage/internal/base/procedure"
	"suffrage/internal/datastore/founding"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/install"
	"suffrage/internal/owner/machine/machinetest"
	"suffrage/internal/service/admission"
	"suffrage/internal/service/agent"
	"suffrage/membership/host"
)

// join --aside may be killed after any rename.
func TestMoveAsideContinues(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	f := newLostFleet(t, "etcd")
	for _, moved := range []string{"", "data/etcd", "data-authority", "etc/ca.crt", "etc/host.crt", "etc/host.key", "data/fleet/hosts.signed"} {
		path := f.newSurvivor()
		root, m := filepath.Dir(filepath.Dir(path)), f.restorer(path, founding.Own).localHost
		files := len(digests(t, path))
		if moved != "" {
			must(t, renameAside(filepath.Join(root, moved)))
		}
		must(t, m.leaveLostFleet(t.Context(), netip.Addr{}))
		e := install.Installer{Options: install.Options{DryRun: true, Address: "127.0.0.1"}, Settings: m.s, HasConfig: true}
		if _, err := e.CreateFleet(t.Context(), 1); err != nil || durable.Exists(m.s.HostList().List) || durable.Exists(m.s.HostList().Roster) {
			t.Errorf("killed after %q, the host is not fresh: %v", moved, err)
		}
		if now := len(digests(t, path)); now != files {
			t.Errorf("killed after %q, it has %d of %d files", moved, now, files)
		}
	}
}

func TestRejoinResumesWithItsFlags(t *testing.T) {
	a := &Rejoin{Options: install.Options{Config: "/srv/h2.yaml", Address: "192.0.2.2"}, Authority: "192.0.2.1"}
	got := a.newProcedure(&localHost{s: settings.Default()}, netip.Addr{}, false, nil).Resume.Plain()
	if want := "sudo suffrage join 192.0.2.1 CODE --aside --address 192.0.2.2 --config /srv/h2.yaml"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// restartingAgent is a K3s agent that has the next of these processes at each look.
type restartingAgent struct {
	installedK3s
	pids []uint32
}

func (a *restartingAgent) File(ctx context.Context, u host.Systemd) (host.UnitFile, error) {
	file, err := a.installedK3s.File(ctx, u)
	if file.PID = a.pids[0]; len(a.pids) > 1 {
		a.pids = a.pids[1:]
	}
	return file, err
}

func TestRejoinWaitsForTheNewK3sAgent(t *testing.T) {
	m := (&lostFleet{t: t}).k3sRestorer(nil).localHost
	units := machinetest.Services{Commands: map[string]string{"k3s-agent.service": "k3s agent --node-name h1"}}
	agent := &restartingAgent{installedK3s{units}, []uint32{7, 7, 0, 0, 8, 8}}
	m.finder.Systemd, m.finder.Root, m.oldAgentPID = agent, t.TempDir(), 7
	must(t, os.MkdirAll(m.s.Data, 0o700), os.WriteFile(filepath.Join(m.s.Data, "fence.json"), []byte("{}"), 0o600))
	steps := (&Rejoin{}).newProcedure(&m, netip.Addr{}, false, nil).Steps
	for _, step := range steps[:slices.IndexFunc(steps, func(s procedure.Step) bool { return s.Name == "join" })] {
		must(t, step.Do(t.Context()))
	}
	if len(agent.pids) > 1 {
		t.Errorf("the join begins before the processes %v", agent.pids)
	}
}

// startInvitingCA runs the CA of a fleet with this version of etcd, and returns its address and an invitation.
func startInvitingCA(t *testing.T, dir, address, etcd string) (netip.AddrPort, string) {
	must(t, os.MkdirAll(dir, 0o700))
	ca, caErr := identity.NewAuthority(dir)
	free, err := net.Listen("tcp", address+":0")
	must(t, caErr, err)
	at := netip.MustParseAddrPort(free.Addr().String())
	first := identity.RosterHost{Name: "h0", Address: at.Addr(), Port: at.Port(), Fingerprint: ca.Key().Fingerprint()}
	list, err := ca.SignList(identity.List{Number: 1, Hosts: []identity.RosterHost{first}, Authority: at, Voters: 3})
	must(t, err, free.Close())
	must(t, admission.ListIn(dir).Write(list))

	server, err := admission.New(admission.Options{Dir: dir, Etcd: etcd, Log: slog.New(slog.DiscardHandler),
		Agents: func(key *identity.Key, roster func() *identity.Roster) admission.Agents {
			return agent.NewClient(key, roster)
		}})
	must(t, err)
	ended := make(chan error, 1)
	go func() { ended <- server.Run(t.Context()) }()
	t.Cleanup(func() { must(t, <-ended) })
	var invited admission.Invited
	polltest.Until(t, time.Minute, "the CA invites", func() bool {
		return admission.Command(t.Context(), dir, "invite", admission.OwnerRequest{}, &invited) == nil
	})
	return at, invited.Code
}

func TestRejoinAsksTheFleetBeforeItMovesData(t *testing.T) {
	dir := t.TempDir()
	at, invitation := startInvitingCA(t, dir, "127.0.81.1", "3.99.0")
	code, codeErr := admission.ParseCode(invitation)
	ca, caErr := identity.LoadAuthority(dir)
	must(t, codeErr, caErr)

	m := localHost{s: settings.Default()}
	m.s.Host, m.s.Data = "h2", t.TempDir()
	for want, code := range map[string]admission.Code{
		"the fleet has etcd 3.99.0": code, "does not know this code": admission.NewCode(ca.Key().Fingerprint()),
	} {
		if err := m.checkRejoin(t.Context(), at, code); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
