package twinunit

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"suffrage/membership/host"
)

const (
	serverUnit, k3sAgentUnit = "k3s.service", "k3s-agent.service"
	agentUnit, killallUnit   = "suffrage-agent.service", "stop-k3s.service"
	secretsFile              = "/etc/suffrage-secrets.env"
)

func command(words ...string) string { return host.JoinCommand(nil, words[0], words...) }

// ordinaryFacts are an agent from K3s's installer and its twin, with Suffrage's lines in both.
func ordinaryFacts() Facts {
	const ownerFile, program = "/etc/systemd/system/k3s-agent.service", "/usr/local/bin/k3s"
	owners := host.Properties{
		"Id": {k3sAgentUnit}, "ActiveState": {"active"}, "MainPID": {"7"}, "MemoryCurrent": {"1"}, "UnitFileState": {"enabled"},
		"LimitNOFILE": {"1048576"}, "StartLimitIntervalUSec": {"10000000"}, "ExecStart": {"with times"},
		"ExecStartEx":    {command(program, "agent", "--token", "a$$b")},
		"ExecStartPreEx": {command("modprobe", "overlay"), command("test", "-e", "/var/lib/suffrage/fence.json")},
		"Environment":    {"A=1", "K3S_TOKEN=secret", "K3S_CONFIG_FILE=/var/lib/suffrage/k3s-agent.yaml"}, "EnvironmentFiles": {"-/a", "/b"},
		"Requires": {"system.slice", "var.mount"}, "After": {"network-online.target", "var.mount"}, "Wants": {"network-online.target"},
		"Before": {"multi-user.target"}, "WantedBy": {"multi-user.target"}, "RequiresMountsFor": {"/var/lib/suffrage"},
		"Asserts": {"AssertPathExists=/var/lib/suffrage/fence.json"}, "Conflicts": nil, "PartOf": nil,
	}
	ours := maps.Clone(owners)
	maps.Copy(ours, host.Properties{
		"Id": {serverUnit}, "ActiveState": {"inactive"}, "MainPID": {"0"}, "MemoryCurrent": {"2"}, "StartLimitIntervalUSec": {"0"},
		"ExecStart": {"with other times"}, "ExecStartEx": {command(program, "server", "--token", "${SUFFRAGE_SECRET_3}")},
		"ExecStartPreEx": {command("modprobe", "overlay"), command(append(strings.Fields(fileCheck), "/b")...)},
		"Environment":    {"SUFFRAGE_NEEDS_MARKER=1", "A=1"}, "EnvironmentFiles": {"-" + secretsFile, "-/a", "-/b"},
		"Requires": {"system.slice"}, "After": {"var-lib-rancher.mount", "network-online.target", agentUnit},
		"Wants": {killallUnit, "network-online.target"}, "PartOf": {killallUnit}, "RequiresMountsFor": nil,
		"Conditions": {"ConditionPathExists=|" + ownerFile, "ConditionPathExists=|" + program + "-killall.sh"},
		"Asserts":    {"AssertPathExists=!/var/lib/suffrage/fence.json"},
	})
	return Facts{Pair{k3sAgentUnit, serverUnit, ownerFile, "/var/lib/suffrage", "/var/lib/rancher/k3s", secretsFile}, owners, ours,
		[]string{program, "server", "--token", "a$$b"}, secrets{"K3S_TOKEN": "secret", "SUFFRAGE_SECRET_3": "a$b"}.format()}
}

func TestCompareUnits(t *testing.T) {
	type more = host.Properties
	waitsFor := func(mount string) more {
		return more{"Wants": {mount}, "PartOf": {mount}, "After": {mount}, "ExecStartPreEx": {command("/bin/sh", "-c", mountCheck, mount)}}
	}
	for why, tt := range map[string]struct {
		owners, ours more
		change       func(*Facts)
		want         string
	}{
		"an ordinary host": {},
		"a unit before the owner's": {owners: more{"Requires": {"v.service"}, "After": {"v.service"}},
			want: "After (v.service) Requires (v.service)"},
		"a unit that needs the owner's": {owners: more{"RequiredBy": {"x.service"}}, want: "RequiredBy (x.service)"},
		"a unit that needs ours":        {ours: more{"BoundBy": {"x.service"}}, want: "BoundBy (x.service)"},
		"a conflict from either side":   {owners: more{"ConflictedBy": {"x.service"}}, ours: more{"Conflicts": {"x.service"}}},
		"a mount that ours waits for":   {owners: more{"Requires": {"srv.mount"}}, ours: waitsFor("srv.mount")},
		"a mount that ours only wants": {owners: more{"Requires": {"srv.mount"}}, ours: more{"Wants": {"srv.mount"}},
			want: "Requires (srv.mount)"},
		"a service that ours waits for": {owners: more{"Requires": {"v.service"}, "After": {"v.service"}},
			ours: more{"Wants": {"v.service"}, "After": {"v.service"}, "ExecStartPreEx": {command("/bin/sh", "-c", unitCheck, "v.service")}}},
		"a service that ours only wants": {owners: more{"Requires": {"v.service"}, "After": {"v.service"}},
			ours: more{"Wants": {"v.service"}, "After": {"v.service"}}, want: "Requires (v.service)"},
		"a service that neither waits for": {owners: more{"Requires": {"v.service"}},
			ours: more{"Wants": {"v.service"}, "PartOf": {"v.service"}}},
		"a mount that is gone": {ours: waitsFor("srv.mount"),
			want: "After (srv.mount) PartOf (srv.mount) Requires (srv.mount) Wants (srv.mount)"},
		"the mount of K3s's data": {owners: more{"Requires": {"var-lib-rancher.mount"}}, want: "Requires (var-lib-rancher.mount)"},
		"a variable":              {owners: more{"Environment": {"PASSWORD=hunter2"}}, want: "Environment (PASSWORD)"},
		"a required file":         {owners: more{"EnvironmentFiles": {"/c"}}, ours: more{"EnvironmentFiles": {"-/c"}}, want: "EnvironmentFiles"},
		"a condition":             {owners: more{"Conditions": {"ConditionPathExists=|/ssd"}}, want: "Conditions"},
		"a command with %n": {owners: more{"ExecStopEx": {command("log", k3sAgentUnit)}},
			ours: more{"ExecStopEx": {command("log", serverUnit)}}},
		"commands in another order": {owners: more{"ExecStopEx": {command("a"), command("b")}},
			ours: more{"ExecStopEx": {command("b"), command("a")}}, want: "ExecStop"},
		"a flag":          {change: func(f *Facts) { f.Command = append(f.Command, "--debug") }, want: "ExecStart"},
		"an older secret": {change: func(f *Facts) { f.Hidden = strings.Replace(f.Hidden, `a\$b`, "old", 1) }, want: "ExecStart"},
		"no secrets":      {change: func(f *Facts) { f.Hidden = "" }, want: "Environment (K3S_TOKEN) ExecStart"},
		"the owner's is disabled": {change: func(f *Facts) {
			f.Owners["UnitFileState"], f.Owners["WantedBy"], f.Owners["Before"] = []string{"disabled"}, nil, nil
		}},
	} {
		f := ordinaryFacts()
		for name, entries := range tt.owners {
			f.Owners[name] = slices.Concat(f.Owners[name], entries)
		}
		for name, entries := range tt.ours {
			f.Ours[name] = slices.Concat(f.Ours[name], entries)
		}
		if tt.change != nil {
			tt.change(&f)
		}
		if got := strings.Trim(fmt.Sprint(Compare(f)), "[]"); got != tt.want {
			t.Errorf("%s: it finds %q, want %q", why, got, tt.want)
		}
	}
}

func TestTwinTakesTiesSafely(t *testing.T) {
	const x = "x.service"
	for ties, want := range map[string]string{
		"Wants":                     "Wants",
		"Requires":                  "Wants PartOf",
		"Requires After":            "Wants PartOf After ExecStartPre",
		"Requires After ConsistsOf": "Wants After ExecStartPre",
		"Wants RequiredBy Before":   "Before",
		"Requires After BoundBy":    "After",
		"Wants WantedBy":            "",
	} {
		p, owner := ordinaryFacts().Pair, host.Properties{}
		for kind := range strings.FieldsSeq(ties) {
			owner[kind] = []string{x}
		}
		added, checks := p.addedTies(owner, nil)
		var got []string
		for _, d := range append(added, checks...) {
			got = append(got, d.key)
		}
		isLoop := !strings.Contains(want, "Wants")
		stated := p.dropRoleTies(owner, Directive{"Unit", "Wants", x}).value
		if strings.Join(got, " ") != want || (p.FindLoop(owner) == x) != isLoop || (stated == "") != isLoop {
			t.Errorf("for %s the twin gets %v, want %s; the loop is %q, and of Wants= it keeps %q", ties, got, want, p.FindLoop(owner), stated)
		}
	}
}

// A property that nobody has thought of counts exactly if its entries differ.
func TestCompareUnitsTakesAnyProperty(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		f, name := ordinaryFacts(), rapid.StringMatching(`Future[a-z]{0,8}`).Draw(t, "name")
		entries := rapid.SliceOfN(rapid.SampledFrom([]string{"a", "b", "suffrage"}), 0, 3)
		f.Owners[name], f.Ours[name] = entries.Draw(t, "owner's"), entries.Draw(t, "ours")
		before := fmt.Sprint(f)

		want := "[" + name + "]"
		if slices.Equal(slices.Sorted(slices.Values(f.Owners[name])), slices.Sorted(slices.Values(f.Ours[name]))) {
			want = "[]"
		}
		if got := fmt.Sprint(Compare(f)); got != want {
			t.Errorf("it finds %s, want %s", got, want)
		}
		if fmt.Sprint(f) != before {
			t.Error("it has changed its input")
		}
	})
}

func TestParseDirectives(t *testing.T) {
	const text = "# a \\\n[Service]\r\n ExecStart = k3s agent \\\n# why\n; why \\\n  --debug \\\n\nA=b\\\\\nB=\n[Unit]\nC=d \\"
	want := []Directive{{"Service", "ExecStart", "k3s agent    --debug"}, {"Service", "A", `b\\`}, {"Service", "B", ""}, {"Unit", "C", "d"}}
	if got := parseDirectives(text); !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}

func TestSecretsSurviveTheirFile(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := secrets(rapid.MapOf(rapid.StringMatching(`[A-Z_]{1,5}`), rapid.StringMatching("[a\"'\\\\$`\n =]{0,6}")).Draw(t, "secrets"))
		if got := parseSecrets(s.format()); !maps.Equal(got, s) {
			t.Errorf("%q became %q", s, got)
		}
	})
}

func TestRequiredEnvironmentFilesComeAfterTheConditions(t *testing.T) {
	unit, checks := deferRequiredFiles("EnvironmentFile=/old\nEnvironmentFile=\n" +
		"EnvironmentFile=-/a\nEnvironmentFile=/b\nEnvironmentFile=/c*\n")
	if want := "EnvironmentFile=-/old\nEnvironmentFile=\nEnvironmentFile=-/a\nEnvironmentFile=-/b\nEnvironmentFile=/c*\n"; unit != want {
		t.Errorf("the unit is:\n%s", unit)
	}
	if !strings.HasSuffix(checks, " /b\n") || strings.Count(checks, "\n") != 1 {
		t.Errorf("it requires:\n%s", checks)
	}
}
