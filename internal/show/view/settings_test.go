package view

import (
	"strings"
	"testing"

	"suffrage/fitness"
	"suffrage/internal/fleet/settings"
	"suffrage/membership"
)

func TestSettingsWarnings(t *testing.T) {
	type values = map[string]string
	soak := values{"controller.soak": "1m0s"}
	for _, tt := range []struct {
		why   string
		fleet values
		h3    func(*membership.Host, *membership.View)
		want  string
	}{
		{"all are equal", soak, func(*membership.Host, *membership.View) {}, ""},
		{"a silent host", soak, func(h *membership.Host, _ *membership.View) { h.Reachable, h.Facts.Settings = false, nil }, ""},
		{"an outdated copy", soak, func(h *membership.Host, _ *membership.View) { h.Facts.Settings.Fleet = nil }, "controller.soak is 1m0s on h1, h2; 30s on h3"},
		{"an override", soak, func(h *membership.Host, _ *membership.View) { h.Facts.Settings.Own = values{"controller.soak": "30s"} },
			"a host's own file wins\n  → on h3: sudo suffrage config unset --local controller.soak"},
		{"files differ", nil, func(h *membership.Host, _ *membership.View) { h.Facts.Settings.Own = values{"agent.period": "2s"} }, "suffrage config set agent.period VALUE"},
		{"an agent", nil, func(h *membership.Host, _ *membership.View) { h.Facts.Settings.Pending = []string{"agent.zone"} },
			"restart pending on h3 for agent.zone\n  → on h3: sudo systemctl restart suffrage-agent\n"},
		{"a member", nil, func(_ *membership.Host, v *membership.View) { v.Members[2].Quota = 1 << 30 }, "restart pending on h3 for member.quota\n  → suffrage rollout restart h3"},
		{"all voters", values{"member.quota": "1GiB"}, func(*membership.Host, *membership.View) {}, "h1, h2, h3 for member.quota\n  → suffrage rollout restart\n"},
		{"one voter", nil, func(_ *membership.Host, v *membership.View) { v.Members = v.Members[2:]; v.Members[0].Quota = 1 << 30 }, "on h3, which stops etcd meanwhile: sudo systemctl restart suffrage-member"},
		{"a problem", nil, func(h *membership.Host, _ *membership.View) { h.Facts.Settings.Problems = []string{"no room"} }, "h3: no room"},
		{"one has the virtual IP", nil, func(h *membership.Host, v *membership.View) {
			h.Facts.Settings.Granted, v.Hosts[0].Facts.Settings.Granted = values{"address.ip": "192.0.2.9/24"}, values{"address.ip": ""}
		}, "settings: h2 cannot hold the virtual IP of h3\n  → there: sudo suffrage config set --local address.ip 192.0.2.9/24"},
	} {
		var v membership.View
		for _, name := range []string{"h1", "h2", "h3"} {
			v.Members = append(v.Members, membership.Member{ID: name, Host: name, Quota: 2 << 30})
			v.Hosts = append(v.Hosts, membership.Host{Name: name, Reachable: true, Facts: fitness.Facts{Settings: &fitness.SettingsFacts{Fleet: tt.fleet}}})
		}
		tt.h3(&v.Hosts[2], &v)
		if got := strings.Join(SettingsWarnings(settings.Default(), v), "\n"); !strings.Contains(got+"\n", tt.want) || (got == "") != (tt.want == "") {
			t.Errorf("%s: got %q, want %q", tt.why, got, tt.want)
		}
	}
}
