package daemon

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"suffrage/fitness"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/poll/polltest"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/disk"
	"suffrage/internal/host/standby"
	"suffrage/internal/owner/install"
	"suffrage/internal/owner/machine/machinetest"
	"suffrage/internal/rules/distro"
	"suffrage/internal/service/agent"
	"suffrage/membership"
	"suffrage/membership/host"
	"suffrage/mesh-tests/apart"
)

// installState is what one look at K3s's installation finds.
type installState struct {
	code      string
	lockedOut bool
	err       error
}

func (s installState) problem() *fitness.K3sProblem {
	if s.code == "" {
		return nil
	}
	return &fitness.K3sProblem{Code: s.code}
}

// changingInstallation changes its state at one time.
type changingInstallation struct {
	before, after installState
	at            time.Time
}

func (c changingInstallation) state() installState {
	if time.Now().Before(c.at) {
		return c.before
	}
	return c.after
}

func (c changingInstallation) FindUninstall(context.Context) (*fitness.K3sProblem, error) {
	return c.state().problem(), c.state().err
}

func (c changingInstallation) IsLockedOutOfK3s() bool { return c.state().lockedOut }

func TestAgentEndsWhenK3sInstallationChanges(t *testing.T) {
	intact, lockedOut := installState{}, installState{lockedOut: true}
	missing, unprepared := installState{code: distro.K3sMissing}, installState{code: distro.K3sUnprepared}
	for name, c := range map[string]struct {
		before, after installState
		want          error
	}{
		"nothing happens":             {intact, intact, nil},
		"K3s is uninstalled":          {intact, missing, errK3sChanged},
		"K3s stays away":              {missing, missing, nil},
		"K3s is installed again":      {missing, unprepared, errK3sChanged},
		"K3s makes one of the three":  {unprepared, installState{code: distro.K3sUnprepared, lockedOut: true}, nil},
		"the host is prepared":        {unprepared, lockedOut, errK3sChanged},
		"a folder is made anew":       {intact, lockedOut, errK3sChanged},
		"the unit forbids the folder": {lockedOut, lockedOut, nil},
		"systemd does not answer":     {missing, installState{err: errors.New("no bus")}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
				defer cancel()
				k3s := changingInstallation{c.before, c.after, time.Now().Add(time.Minute)}
				err := watchK3sInstallation(ctx, k3s, c.before.problem())
				if !errors.Is(err, c.want) || time.Now().Before(k3s.at) {
					t.Errorf("got %v, want %v after the change", err, c.want)
				}
			})
		})
	}
}

func TestAgentWithoutK3sTakesNoOrders(t *testing.T) {
	problem := fitness.K3sProblem{Code: distro.K3sMissing, Text: "K3s is not installed on h4", Next: "install it"}
	w := &agentWiring{server: uninstalledServer{problem}, log: slog.New(slog.DiscardHandler)}
	if r := w.server.Order(t.Context(), host.Order{Verb: membership.Retire}); r.Outcome != host.Refused {
		t.Errorf("an order ends with %+v", r)
	}
	if _, err := w.server.Facts(t.Context()); err == nil || !strings.Contains(err.Error(), problem.Next) {
		t.Errorf("the state of its server: %v", err)
	}

	checks := w.wireK3sChecks(standby.Host{})
	if len(checks) != 1 || len(w.services) > 0 {
		t.Fatalf("it has %d checks and %d tasks, which would fail without K3s", len(checks), len(w.services))
	}
	if found, err := checks[0](t.Context()); err != nil || len(found) != 1 || found[0] != problem {
		t.Errorf("it reports %v, %v", found, err)
	}
}

// The agent has to start on a host that has lost all of K3s, as after a reboot.
func TestAgentReportsAMissingK3s(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	if apart.RanInSandbox(t) {
		return
	}
	must := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	for _, dir := range []string{"/etc", "/var/lib"} {
		must(unix.Mount(disk.LabMount, dir, "tmpfs", 0, "mode=755"))
	}
	machinetest.UseManager(t, machinetest.Services{})

	s := settings.Default()
	s.Host = "h4"
	e := install.Installer{Options: install.Options{Address: "127.0.0.1"}, Settings: s, HasConfig: true}
	_, err := e.CreateFleet(t.Context(), 1)
	const dropIns = "/etc/systemd/system/suffrage-agent.service.d"
	must(err, os.MkdirAll(dropIns, 0o755), os.WriteFile(dropIns+"/suffrage.conf", nil, 0o644),
		os.WriteFile(settings.DefaultPath, []byte("host: h4\nflavour: k3s\nagent:\n  unit: k3s.service\n"), 0o644))
	_, key, roster, err := settings.LoadHost(settings.DefaultPath)
	must(err)

	ended := make(chan error, 1)
	go func() { ended <- RunAgent(t.Context(), settings.DefaultPath, slog.New(slog.DiscardHandler)) }()
	agents := agent.NewClient(key, func() *identity.Roster { return roster })
	defer agents.Close()
	var facts fitness.Facts
	polltest.Until(t, time.Minute, "the agent names the missing K3s", func() bool {
		if len(ended) > 0 {
			t.Fatalf("the agent has ended: %v", <-ended)
		}
		r, err := agents.Pull(t.Context(), "h4", 0)
		facts = r.Facts
		return err == nil && len(facts.K3sProblems) > 0 && strings.Contains(facts.ServerError, "K3s is not installed")
	})
	if facts.K3sProblems[0].Code != distro.K3sMissing || facts.Prepared.Ready {
		t.Errorf("it reports %+v, and %+v", facts.K3sProblems, facts.Prepared)
	}

	k3s := distro.K3s.Paths
	must(os.MkdirAll(k3s.ConfigDir, 0o755), os.MkdirAll(k3s.DataDir+"/server", 0o700), os.Mkdir(k3s.DataDir+"/suffrage", 0o700))
	if err := <-ended; !errors.Is(err, errK3sChanged) {
		t.Errorf("after the repair it ends with %v", err)
	}
}
