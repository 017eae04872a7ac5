package hostcheck

import (
	"context"
	"slices"
	"strings"
	"testing"

	"suffrage/internal/host/services"
	"suffrage/internal/host/standby"
	"suffrage/membership/host"
)

// conditionalUnits are K3s's units with Suffrage's conditions, and those of the owner.
type conditionalUnits struct {
	services.Manager
	server, agent []string
}

func (c conditionalUnits) File(_ context.Context, u host.Systemd) (host.UnitFile, error) {
	lines := append(c.server, "AssertPathExists=!/data/fence.json", "ExecCondition=test ! -e /data/fence.json",
		"AssertPathExists=!/etc/systemd/system/k3s.service.d/suffrage-move.fence")
	if u.Name == "k3s-agent.service" {
		lines = append(c.agent, "ExecCondition=test -e /data/fence.json", "ExecCondition=/usr/bin/test -x /usr/local/bin/k3s",
			"ConditionPathExists=|/etc/systemd/system/k3s.service", "ConditionPathExists=|/usr/local/bin/k3s-killall.sh")
	}
	return host.UnitFile{Loaded: "loaded", Conditions: lines}, nil
}

func TestConditionsOfOneRoleAreNamed(t *testing.T) {
	const isServer, isAgent, mounted = "ExecCondition=grep server /role", "ConditionPathExists=/agent", "AssertPathIsMountPoint=/ssd"
	const because = " on h4 may not start in a swap, because it has "
	for _, tt := range []struct{ server, agent, want []string }{
		{},
		{[]string{mounted}, []string{mounted}, nil},
		{[]string{mounted, isServer}, []string{isAgent, mounted},
			[]string{"k3s.service" + because + isServer, "k3s-agent.service" + because + isAgent}},
	} {
		h := standby.Host{Unit: "k3s.service", K3s: &standby.K3s{AgentUnit: "k3s-agent.service"},
			Systemd: conditionalUnits{server: tt.server, agent: tt.agent}}
		h.Entry.Name = "h4"
		var found []string
		for _, c := range (UnitConditions{h}).Checks(t.Context()) {
			found = append(found, c.Found)
			if c.State != standby.Wrong || !strings.HasSuffix(c.Help, "on h4: sudo systemctl daemon-reload") {
				t.Errorf("the check is %+v", c)
			}
		}
		if !slices.Equal(found, tt.want) {
			t.Errorf("found %q, want %q", found, tt.want)
		}
	}
}
