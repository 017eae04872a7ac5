package action

import (
	"fmt"
	"strings"
	"testing"

	"suffrage/fitness"
	"suffrage/internal/datastore/database"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/rules/distro"
	"suffrage/membership"
)

func TestRepairFailsIfOnlyAnAbsentServerIsFull(t *testing.T) {
	f := &fleet.Client{Settings: settings.DefaultFor(distro.K3s)}
	check := func(size int64) error {
		v := membership.View{
			Members: []membership.Member{{Name: "h1", Host: "h1", Responding: true}, {Name: "h3", Host: "h3"}},
			Hosts:   []membership.Host{{Name: "h3", Reachable: true, Facts: fitness.Facts{K3sDatabase: &fitness.K3sDatabase{Size: size}}}},
		}
		return checkAbsentServers(t.Context(), f, v, database.Plan{Absent: []string{"h3"}})
	}
	if err := check(1 << 30); err != nil {
		t.Errorf("h3 has room: %v", err)
	}
	if said := fmt.Sprint(check(2 << 30)); !strings.Contains(said, "does not answer on h3") || !strings.Contains(said, "bytes=4294967296]") {
		t.Errorf("h3 is full: %s", said)
	}
}
