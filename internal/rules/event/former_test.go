package event

import (
	"slices"
	"strings"
	"testing"

	"suffrage/internal/base/advice"
	"suffrage/membership"
)

func TestNewsOfFormerServers(t *testing.T) {
	r := healthyRound()
	r.Inputs.Operations = []membership.Operation{
		{ID: "old", Out: "h5", In: "h1", Outcome: membership.Completed, Ended: minute(-90)},
		{ID: "undone", Out: "h2", In: "h4", Outcome: membership.Undone, Ended: minute(-1)},
	}
	if id := r.LastVoteTaken(); id != "" {
		t.Errorf("operation %s is news", id)
	}
	r.Inputs.Operations = append(r.Inputs.Operations, membership.Operation{ID: "last", Out: "h4", In: "h3", Outcome: membership.Completed, Ended: minute(-2)})
	for host, wantNext := range map[string]string{
		"h4":                     "run: kubectl cordon h4 && kubectl drain h4",
		strings.Repeat("h", 250): "get the commands on a voter: sudo suffrage status", // half a command must not arrive
	} {
		r.FormerServers = &FormerServers{Pods: []string{"h4: shop/db-0 (emptyDir)"}, Losses: "Data is lost.",
			Commands: []advice.Command{advice.Run("kubectl cordon %s", host), advice.Run("kubectl drain %s", host)}}
		news := r.Findings().News
		i := slices.IndexFunc(news, func(n Notice) bool { return n.ID == ID{FormerServersBusy, "last"} })
		if i < 0 || news[i].Text.Plain() != "A drain stops them there. Data is lost. The pods are on h4: shop/db-0 (emptyDir)." || !strings.HasSuffix(news[i].Next.Plain(), wantNext) {
			t.Errorf("want %q in %+v", wantNext, news)
		}
	}
}
