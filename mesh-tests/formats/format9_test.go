package formats

import (
	"encoding/json"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/host/guest"
	"suffrage/internal/host/manifest"
	"suffrage/internal/host/standby"
	"suffrage/internal/host/standby/standbytest"
	"suffrage/internal/k3s/additions"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/internal/rules/event"
	"suffrage/internal/service/admission"
	"suffrage/internal/service/notify"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

const format9 = "a3dc12c9"

const k3sDropIns = standbytest.K3sConfig + ".d"

// installOn puts this tree's package on a stored host, whose K3s has this role. The package's script has not run yet.
func installOn(t *testing.T, release, folder, role string) (standby.Host, *standbytest.Machine) {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("SKIPPED: what K3s has is root's")
	}

	enter(t, release)
	root, err := filepath.Abs(folder)
	must(t, err)
	m := standbytest.NewAt(t, root)
	if m.Has(manifest.Dir) { // a host that has left has none
		must(t, os.Chmod(m.Path(manifest.Dir), 0o700)) // git loses its mode
	}
	m.Put("/proc/sys/kernel/hostname", "h4\n")
	m.Put("/proc/sys/user/max_user_namespaces", "1000\n")
	m.StageK3s("v1.36.3+k3s1")
	m.InstallPackage("suffrage-authority.service")

	m.Units.ShowsEnvironmentFiles = true
	must(t, m.Units.Enable(t.Context(), standbytest.RoleUnits[role], true))
	must(t, m.Units.Reload(t.Context()))

	m.Listed.Address = netip.MustParseAddr("192.0.2.4")
	return standby.Host{
		Root: root, Entry: m.Listed, Config: "/etc/suffrage/suffrage.yaml", Dir: "/etc/suffrage",
		Data: standbytest.Data, Records: standbytest.Data + "/decisions", Datastore: standbytest.K3sDatastore,
		Unit: standbytest.ServerUnit, Systemd: m.Units, Now: time.Now,
		K3s:      &standby.K3s{AgentUnit: standbytest.AgentUnit, DataDir: standbytest.K3sDataDir, ConfigDir: k3sDropIns},
		Others:   []netip.Addr{netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")},
		Source:   func(netip.Addr) (netip.Addr, error) { return m.Listed.Address, nil },
		Identity: func(string) (_, _ string) { return "", "" },
	}, m
}

func TestMarkerOfAPromotedAgent(t *testing.T) {
	h, m := installOn(t, format9, "promoted", "server")
	wantEqual(t, m.Has(h.MarkerFile()), true)

	_, err := h.Prepare(t.Context(), false)
	must(t, err)
	m.WantBoot("server", "after the upgrade")

	// The page on uninstalling tells the new unit from the release's by these words.
	wantEqual(t, strings.Contains(h.ReadTwin(standbytest.ServerUnit), "waits for the data"), true)
}

// The owner's cluster-domain hides the carried one, so only settings.json has that.
func TestCarriedSettingsAndTheirSpareCopy(t *testing.T) {
	for name, deleted := range map[string]string{
		"from the record":     standbytest.K3sDataDir + "/" + additions.SpareCopy,
		"from the spare copy": k3sDropIns,
	} {
		t.Run(name, func(t *testing.T) {
			h, m := installOn(t, format9, "promoted", "server")
			must(t, os.RemoveAll(m.Path(deleted)))
			m.Put(standbytest.K3sConfig, "token: secret\ndisable: [coredns]\n")

			k, err := h.Guest(t.Context())
			must(t, err)
			_, err = k.Update(t.Context(), guest.Facts{})
			must(t, err)

			next, err := k.Server.Settings(k3sDropIns)
			must(t, err)
			wantEqual(t, next.Last("server").Value, "https://192.0.2.2:6443")
			wantEqual(t, next.Last("cluster-cidr").Value, "10.52.0.0/16")
			wantEqual(t, next.Last("cluster-domain").Value, "servers.example")
			wantEqual(t, listValues(next, "disable"), []string{"coredns", "traefik"}) // a new list replaces only servicelb
		})
	}
}

func listValues(s k3sconfig.Settings, flag string) (values []string) {
	for _, v := range s[flag] {
		values = append(values, v.Value)
	}
	return values
}

// The package was removed on a former server, and is now installed again.
func TestReleasedK3sIsTakenAgain(t *testing.T) {
	h, m := installOn(t, format9, "released", "agent")
	stored, err := h.Files().Read()
	must(t, err)
	wantEqual(t, stored.K3sReleased, true)
	wantEqual(t, stored.HasChange(manifest.EnabledUnit, standbytest.AgentUnit), true)

	const ownSettings = "K3S_CONFIG_FILE=/etc/rancher/k3s/agent.yaml"
	namesOwnSettings := func() bool { return strings.Contains(string(readFile(t, m.Path(h.AgentVariablesFile()))), ownSettings) }
	wantEqual(t, m.Has(h.MarkerFile()), true)
	wantEqual(t, guest.HasLeft(h.Root, standbytest.AgentUnit), true)
	wantEqual(t, namesOwnSettings(), true)

	_, err = h.Prepare(t.Context(), false)
	must(t, err)
	m.WantBoot("agent", "after the installation")
	wantEqual(t, namesOwnSettings(), false)
	wantEqual(t, m.Units.Running["suffrage-agent.service"], true) // only k3s_released shows that the removal has stopped it

	stored, err = h.Files().Read()
	must(t, err)
	wantEqual(t, stored.K3sReleased, false)
}

func TestConfirmedKeyOfAReinstalledServer(t *testing.T) {
	enter(t, format9)
	var store admission.Store
	err := json.Unmarshal(readFile(t, "etc/"+admission.InvitationsFile), &store)
	wantRead(t, store.Asking, err, []admission.Asking{{Host: firstHost(t), Until: noon.Add(15 * time.Minute), Admitted: true, By: "h2",
		Proof: []byte("a signature"), Replaces: loadKey(t, "removed.key").Fingerprint()}})
}

func TestRecordedMemoryTroubleAndK3sSettings(t *testing.T) {
	enter(t, format9)
	in, err := membership.ReadInputs(readFile(t, "data/decisions/*.inputs.json"))
	must(t, err)

	h := in.View.Hosts[0]
	wantEqual(t, h.Node, &membership.Node{K3sSettings: "cluster-cidr:a disable:b"})
	wantEqual(t, h.Facts.Server.DatastoreDir, "/srv/k3s/server/db/etcd")
	wantEqual(t, h.Facts.Symptoms.Load, fitness.Load{MajorFaults: 250, OOMKills: 2, MemoryLimit: 1 << 30, LimitKills: 1})
}

func TestConsequencesInADecision(t *testing.T) {
	enter(t, format9)
	var d membership.Decision
	err := json.Unmarshal(readFile(t, "decision.json"), &d)
	wantRead(t, d.Consequences, err, []string{"h2 is off, so its vote would move."})
	wantEqual(t, d.Refusals, []membership.Refusal{{Code: membership.NotQualified, Subject: "h5", Since: noon, WaitingVoter: "h3"}})
}

func TestWriteTimesOfASwap(t *testing.T) {
	enter(t, format9)
	ops, err := etcd.Operations(t.Context(), loadKeys(t), 10)
	if err != nil || len(ops) != 1 {
		t.Fatalf("the history has %d operations, want 1: %v", len(ops), err)
	}

	const slow, fast = 0.079, 0.035333333333333335
	wantEqual(t, ops[0].WriteTimes(), membership.WriteTimes{Before: slow, Promised: fast, AtDestination: fast, Since: slow})
}

func TestNotificationsOfABrokenK3s(t *testing.T) {
	enter(t, format9)
	status := notify.New(notify.Options{File: "data/notify.json", Log: slog.Default()}).Status()
	wantEqual(t, status["url-1"].Ledger, notify.Ledger{
		{Kind: event.K3sCrashes, Key: "h4", Title: "K3s keeps crashing on h4", Text: "it has exited 5 times", Next: "read its log",
			Began: noon, Changed: noon, Seen: noon},
		{Kind: event.K3sWouldNotStart, Key: "h5", Title: "K3s would not start again on h5", Text: "its token is wrong", Next: "set the token",
			Began: noon, Changed: noon, Seen: noon},
	})
}
