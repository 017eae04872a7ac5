package install

import (
	"context"
	"os"
	"slices"
	"strings"
	"testing"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/procedure"
	"suffrage/internal/base/procedure/proceduretest"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/action"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/owner/machine"
	"suffrage/internal/owner/unfinished"
	"suffrage/internal/service/admission"
	"suffrage/mesh-tests/apart"
)

// command plans and applies one command, as a new process would.
type command = func(context.Context) error

func planAndApply[R any](ctx context.Context, a action.Action[R]) error {
	_, commit, err := a.Prepare(ctx, nil, nil)
	if err == nil {
		_, err = commit()
	}
	return err
}

func onSandboxHost(o Options) Options {
	o.Config, o.Name, o.Address = settings.DefaultPath, "h1", "127.0.0.1"
	return o
}

func initWith(o Options) command {
	return func(ctx context.Context) error { return planAndApply(ctx, &InitAction{Options: onSandboxHost(o)}) }
}

func (h *sandboxHost) join(ctx context.Context) error {
	o := onSandboxHost(Options{Command: advice.Run("suffrage join %s %s", firstAddress, h.code)})
	return planAndApply(ctx, &JoinAction{Options: o, Authority: firstAddress, Code: &h.code})
}

func leave(ctx context.Context) error {
	return planAndApply(ctx, &LeaveAction{Config: settings.DefaultPath})
}

// writeRoster makes the host one of a fleet that was set up by hand.
func (h *sandboxHost) writeRoster() (caDir string) {
	e := h.createOtherFleet("h1", "127.0.0.1", nil)
	h.startEtcd(e.Settings)
	s := settings.Default()
	must(h.t, os.CopyFS(s.Dir, os.DirFS(e.Settings.Dir)), os.Chmod(s.KeyFile(), 0o600))
	h.write(s.HostList().Roster, "hosts:\n"+e.list.Hosts[0].Entry())
	h.write(settings.DefaultPath, "host: h1\n")
	return e.Settings.AuthorityDir()
}

// scenario is one command on one kind of host.
type scenario struct {
	name    string
	prepare func(*sandboxHost) command
	// has and lacks are parts of the host's description afterwards.
	has, lacks string
}

func killInEach(t *testing.T, scenarios ...scenario) {
	if apart.RanInSandbox(t) {
		return
	}
	for i, s := range scenarios {
		t.Run(s.name, func(t *testing.T) {
			if i > 0 && testing.Short() {
				t.Skip("make slow runs the other kinds of hosts")
			}
			proceduretest.KillAtEveryStep(t, func(t *testing.T) proceduretest.Host {
				h := newSandboxHost(t)
				run := s.prepare(h)
				return proceduretest.Host{Journal: sandboxJournal(), Run: run, State: func() any { return h.expect(s.has, s.lacks) }}
			})
		})
	}
}

func sandboxJournal() procedure.Journal { return unfinished.JournalAt(settings.DefaultPath) }

// expect checks the host's description, and returns it.
func (h *sandboxHost) expect(has, lacks string) string {
	h.t.Helper()
	state := h.describe()
	if !strings.Contains(state, has) || strings.Contains(state, lacks) {
		h.t.Errorf("the host should have %q, and not %q:\n%s", has, lacks, state)
	}
	return state
}

func TestInitSurvivesKills(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	killInEach(t,
		scenario{name: "one voter", has: "/var/lib/suffrage/etcd", lacks: "fence.json", prepare: func(*sandboxHost) command {
			return initWith(Options{})
		}},
		scenario{name: "three voters for K3s", has: localk3s.DatastoreDropIn, lacks: "fence.json", prepare: func(*sandboxHost) command {
			return initWith(Options{Voters: 3, ForK3s: true})
		}},
		scenario{name: "a roster", has: "fleet/hosts.signed", lacks: "Written by", prepare: func(h *sandboxHost) command {
			return initWith(Options{AuthorityDir: h.writeRoster()})
		}})
}

func TestInitOnK3sSurvivesKills(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	killInEach(t,
		scenario{name: "systemd", has: "k3s-agent.service", lacks: "fence.json", prepare: func(h *sandboxHost) command {
			h.startK3s()
			return initWith(Options{})
		}},
		scenario{name: "containers", has: "secrets/host-X", lacks: machine.UnitDir, prepare: func(h *sandboxHost) command {
			h.startContainers()
			return initWith(Options{})
		}})
}

func TestJoinSurvivesKills(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	killInEach(t,
		scenario{name: "a standby", has: "fence.json", lacks: "fleet: 1", prepare: func(h *sandboxHost) command {
			h.startFirstHost()
			return h.join
		}},
		scenario{name: "K3s", has: "fleet/kubeconfig", lacks: "fence.json", prepare: func(h *sandboxHost) command {
			h.startK3s()
			h.startFirstHost()
			return h.join
		}},
		scenario{name: "containers", has: "fleet/kubeconfig", lacks: machine.UnitDir, prepare: func(h *sandboxHost) command {
			h.startContainers()
			h.startFirstHost()
			return h.join
		}})
}

func TestLeaveSurvivesKills(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	killInEach(t,
		scenario{name: "a standby", has: "fleet: 1", lacks: "host.key", prepare: func(h *sandboxHost) command {
			h.startFirstHost()
			must(h.t, h.join(h.t.Context()))
			return leave
		}},
		scenario{name: "the last voter", has: "suffrage.removed-X/etcd", lacks: ".service", prepare: func(h *sandboxHost) command {
			must(h.t, initWith(Options{ForK3s: true})(h.t.Context()))
			return leave
		}},
		scenario{name: "the last K3s server", has: "wants/k3s.service", lacks: "/api", prepare: func(h *sandboxHost) command {
			h.startK3s()
			must(h.t, initWith(Options{})(h.t.Context()))
			return leave
		}},
		scenario{name: "a reinstalled K3s server", has: "wants/k3s.service", lacks: "suffrage.conf", prepare: func(h *sandboxHost) command {
			h.startK3s()
			must(h.t, initWith(Options{})(h.t.Context()))
			h.reinstallK3s()
			return leave
		}})
}

// Older versions wrote the same files in the same order, and no journal.
func TestCommandsContinueWithoutJournal(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	if apart.RanInSandbox(t) {
		return
	}
	killAndForget := func(t *testing.T, run command, points ...string) {
		for _, point := range points {
			proceduretest.KillAt(t, point, run)
			must(t, os.RemoveAll(string(sandboxJournal())))
		}
		must(t, run(t.Context()))
	}
	t.Run("the first host", func(t *testing.T) {
		h := newSandboxHost(t)
		killAndForget(t, initWith(Options{}), "after key", "after authority", "after list", "after identity", "after prepare", "after start")
		h.expect("problems: []", "fence.json")
		killAndForget(t, leave, "the authority is aside", "before restore")
		h.expect("suffrage.removed-X/etcd", "host.key")
	})
	t.Run("a standby", func(t *testing.T) {
		h := newSandboxHost(t)
		h.startFirstHost()
		killAndForget(t, h.join, "after key", "after admission", "after identity", "after prepare", "after start")
		h.expect("problems: []", "fleet: 1")
		killAndForget(t, leave, "after unlist")
		h.expect("fleet: 1", "host.key")
	})
}

func TestJournalOfJoin(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	if apart.RanInSandbox(t) {
		return
	}
	h := newSandboxHost(t)
	h.startK3s()
	h.startFirstHost()
	wantOpen := func(want ...string) {
		t.Helper()
		if got := unfinished.DescribeInterrupted(settings.DefaultPath); !slices.EqualFunc(got, want, strings.Contains) {
			t.Errorf("status says %q, want %q", got, want)
		}
	}
	invitation := h.code
	h.code = admission.NewCode(identity.Fingerprint{1}).String()
	if h.join(t.Context()) == nil {
		t.Fatal("the code of another fleet works")
	}
	wantOpen()

	h.code = invitation
	proceduretest.KillAt(t, "at the end", h.join)
	wantOpen("sudo suffrage join 127.0.0.2 CODE --name h1 --address 127.0.0.1")
	stored, err := os.ReadFile(sandboxJournal().File(JoinName))
	if err != nil || strings.Contains(string(stored), invitation) || strings.Contains(string(stored), apiToken) {
		t.Errorf("the journal has a secret: %s, %v", stored, err)
	}

	proceduretest.KillAt(t, "before unlist", leave)
	must(t, h.join(t.Context()))
	wantOpen()
	proceduretest.KillAt(t, "after key", h.join)
	must(t, leave(t.Context()))
	wantOpen()
}

func TestPlansChangeNothing(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	if apart.RanInSandbox(t) {
		return
	}
	h := newSandboxHost(t)
	h.startFirstHost()
	previewOn(t, h, &InitAction{Options: onSandboxHost(Options{Voters: 3})}, "start etcd when 2 more hosts have joined")

	join := &JoinAction{Options: onSandboxHost(Options{}), Authority: firstAddress}
	first, second := previewOn(t, h, join, "start the services"), previewOn(t, h, join, "start the services")
	if first.Question == "" || first.Digest != second.Digest {
		t.Errorf("a join without a code cannot be confirmed: %+v, %+v", first, second)
	}
	join.Fingerprint = identity.Fingerprint{1}.String()
	if _, err := action.Plan(t.Context(), nil, join, nil); err == nil {
		t.Error("join accepts another key than the fleet's")
	}

	must(t, initWith(Options{Voters: 3})(t.Context()))
	if p := previewOn(t, h, &LeaveAction{Config: settings.DefaultPath}, "remove /etc/suffrage/host.key"); p.Phrase != "end the fleet of h1" {
		t.Errorf("the last host leaves with the phrase %q", p.Phrase)
	}
}

// previewOn plans an action. The plan must have the step, and must leave the host as it is.
func previewOn[R any](t *testing.T, h *sandboxHost, a action.Action[R], step string) action.Preview {
	t.Helper()
	before := h.describe()
	p, err := action.Plan(t.Context(), nil, a, nil)
	if err != nil || !slices.Contains(p.Steps.Lines, step) || h.describe() != before {
		t.Fatalf("want the step %q, and no change: %+v, %v", step, p, err)
	}
	return p
}
