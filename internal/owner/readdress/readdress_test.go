package readdress

import (
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"suffrage/internal/base/identity"
	"suffrage/internal/datastore/member"
	"suffrage/internal/fleet/settings"
	"suffrage/membership"
	"suffrage/membership/host"
)

func TestAServingVoterStopsOnlyThroughTheGuards(t *testing.T) {
	view := func(err string, members ...membership.Member) membership.View {
		return membership.View{Error: err, Members: members, Hosts: make([]membership.Host, len(members))}
	}
	serves, leaderless, silent := membership.Member{Responding: true}, membership.Member{RaftTerm: 7}, membership.Member{}
	own := membership.Member{ID: "a", Host: "h1", Responding: true, ClientURLs: []string{"https://192.0.2.1:2379"}}
	restarted := own
	restarted.ClientURLs = []string{"https://192.0.2.11:2379"}
	r := run{s: settings.Settings{Host: "h1"}, here: host.Standing{Member: "a"}, to: netip.MustParseAddr("192.0.2.11")}
	const refused = noVoter
	for name, c := range map[string]struct {
		view      membership.View
		leaseAway bool
		want      voterState
	}{
		"healthy":                            {view("", own, serves, serves), false, voterServes},
		"K3s took the new address at a boot": {view("no marks", restarted, serves, serves), true, voterArrived},
		"its address is gone":                {view("", silent, serves, serves), false, voterMissing},
		"it had the only API server":         {view("no marks", silent, serves, serves), true, leaseAway},
		"it serves, and Kubernetes is away":  {view("no marks", own, serves, serves), true, refused},
		"one read failed":                    {view("no marks", silent, serves, serves), false, refused},
		"lost":                               {view("timeout", leaderless, leaderless, silent), false, quorumLost},
		"the only host":                      {view("timeout", silent), false, quorumLost},
		"cut off":                            {view("timeout", leaderless, silent, silent), true, quorumUnknown},
	} {
		got, err := r.classifyVoter(c.view, func() bool { return c.leaseAway })
		if got != c.want || (err != nil) != (c.want == refused) {
			t.Errorf("%s: state %d (%v), want %d", name, got, err, c.want)
		}
	}
}

func TestMembersAreFoundByTheirIDs(t *testing.T) {
	listed := func(id, url string) member.Listed {
		return member.Listed{ID: id, Name: "k3s-" + id, PeerURLs: []string{url}}
	}
	voter := func(cluster, id, address string) otherVoter {
		return otherVoter{identity.RosterHost{Address: netip.MustParseAddr(address)}, host.Standing{Cluster: cluster, Member: id}}
	}
	members := []member.Listed{
		listed("a", "https://192.0.2.1:2380"), listed("b", "https://192.0.2.2:2390"),
		listed("c", "https://192.0.2.3:2380"), listed("d", "https://d.example:2380"),
	}
	voters := []otherVoter{voter("ours", "a", "192.0.2.2"), voter("ours", "b", "2001:db8::2"), voter("other", "c", "192.0.2.9")}
	located, silent := locateMembers(members, "ours", voters)
	want := []member.Listed{listed("a", "https://192.0.2.2:2380"), listed("b", "https://[2001:db8::2]:2390")}
	if !reflect.DeepEqual(located, want) || !slices.Equal(silent, []string{"k3s-c"}) {
		t.Errorf("located %v, silent %v", located, silent)
	}
}

func TestCertificateFollowsNoForeignLink(t *testing.T) {
	data := t.TempDir()
	for to, followed := range map[string]bool{filepath.Join(data, "fleet", "host.crt"): true, filepath.Join(data, "shadow"): false} {
		s := settings.Settings{Dir: t.TempDir(), Data: data}
		want := filepath.Join(s.Dir, "host.crt")
		if err := os.Symlink(to, want); err != nil {
			t.Fatal(err)
		}
		if followed {
			want = to
		}
		if got := certificateFile(s); got != want {
			t.Errorf("a link to %s: it writes %s, want %s", to, got, want)
		}
	}
}

func TestOnlyANewAddressGetsTheFirewallNote(t *testing.T) {
	r := run{from: netip.MustParseAddr("192.0.2.1"), to: netip.MustParseAddr("192.0.2.11")}
	if got := r.firewallNote(); !strings.Contains(got, "sudo suffrage host firewall --allow 192.0.2.11\n") {
		t.Errorf("a new address: %q", got)
	}
	if r.to = r.from; r.firewallNote() != "" {
		t.Errorf("the same address: %q", r.firewallNote())
	}
}
