package twinunit

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"suffrage/internal/k3s/k3sconfig"
	"suffrage/membership/host"
)

func TestCompareReplacement(t *testing.T) {
	olderInstaller := host.Properties{"User": {""},
		"ExecStartPreEx": {command("/bin/sh", "-xc", "! /usr/bin/systemctl is-enabled --quiet nm-cloud-setup.service 2>/dev/null")}}
	for why, tt := range map[string]struct {
		first   host.Properties
		wrapper []string
		want    string
	}{
		"the same":                    {},
		"an older installer":          {first: olderInstaller},
		"a limit":                     {first: host.Properties{"MemoryMax": {"7"}}, want: "MemoryMax"},
		"another user":                {first: host.Properties{"User": {"k3s"}}, want: "User"},
		"a mount":                     {first: host.Properties{"Requires": {"srv.mount"}}, want: "Requires (srv.mount)"},
		"a unit that needs the first": {first: host.Properties{"RequiredBy": {"x.service"}}, want: "RequiredBy (x.service)"},
		"a wrapper":                   {wrapper: []string{"/usr/bin/nice"}, want: "ExecStart"},
	} {
		root := t.TempDir()
		install := func(name, role string, wrapper []string) Installed {
			program := slices.Concat(wrapper, []string{"/usr/local/bin/k3s", role})
			return Installed{k3sconfig.Unit{Name: name, Root: root, Program: program}, host.Properties{"User": {"root"},
				"ExecStartEx": {command(program...)}, "EnvironmentFiles": {"-/etc/default/" + name}}}
		}
		first, second := install(k3sAgentUnit, "agent", tt.wrapper), install(serverUnit, "server", nil)
		maps.Copy(first.Properties, tt.first)
		r, err := ordinaryFacts().CompareReplacement(first, second, true, "/etc/rancher/k3s/config.yaml.d")
		if got := strings.Join(append(r.Lacks, r.Differs...), ", "); err != nil || got != tt.want {
			t.Errorf("%s: it finds %q, %v; want %q", why, got, err, tt.want)
		}
	}
}
