package fleet

import (
	"testing"

	"suffrage/internal/base/identity"
	"suffrage/internal/fleet/settings"
	"suffrage/membership"
)

func TestOnlyItsOwnClusterLetsAReplacedVoterStart(t *testing.T) {
	serves := []membership.Member{{Responding: true}}
	for name, c := range map[string]struct {
		view membership.View
		want bool
	}{
		"the old one serves":     {membership.View{ClusterID: "old", Members: serves}, true},
		"both serve":             {membership.View{Clusters: []membership.Cluster{{ID: "new"}, {ID: "old"}}}, true},
		"only the new one":       {membership.View{ClusterID: "new", Members: serves}, false},
		"one old voter is alone": {membership.View{ClusterID: "old", Members: []membership.Member{{RaftTerm: 7}, {}, {}}}, false},
	} {
		if got := clusterServes(c.view, "old"); got != c.want {
			t.Errorf("%s: %t, want %t", name, got, c.want)
		}
	}
}

// The member's log and the notifications print Advice, and not Next.
func TestOtherClusterHasItsAdviceAsValues(t *testing.T) {
	s := settings.Default()
	for _, o := range []*OtherCluster{newerCluster(s, nil, identity.Replacement{}), olderCluster(s, []string{"h1"})} {
		if !o.Advice.Has() || o.Advice.Plain() != o.Next {
			t.Errorf("the advice is %q, and the next step %q", o.Advice, o.Next)
		}
	}
}
