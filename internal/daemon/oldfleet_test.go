package daemon

import (
	"net"
	"slices"
	"testing"

	"suffrage/membership"
	"suffrage/membership/etcd"
)

func TestRunningOldHosts(t *testing.T) {
	var hosts []etcd.OldHost
	for i, name := range []string{"runs", "off", "joined", "member"} {
		l, err := net.Listen("tcp", net.IPv4(127, 0, 0, byte(i+2)).String()+":0")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		if hosts = append(hosts, etcd.OldHost{Name: name, Peer: "https://" + l.Addr().String()}); name == "off" {
			l.Close()
		}
	}
	v := membership.View{Hosts: []membership.Host{{Address: "127.0.0.4"}}, Members: []membership.Member{{PeerURLs: []string{hosts[3].Peer}}}}
	if got := runningOldHosts(t.Context(), hosts, v); !slices.Equal(got, []string{"runs"}) {
		t.Errorf("etcd of the old fleet runs on %q", got)
	}
}

func TestAServerThatHasJustJoinedIsNoOldHost(t *testing.T) {
	hosts := []etcd.OldHost{{Name: "h1", Peer: "https://127.0.0.2:2380"}, {Name: "h2", Peer: "https://127.0.0.3:2380"}}
	now := membership.View{Members: []membership.Member{{PeerURLs: []string{hosts[0].Peer}, Learner: true}}}
	if got := dropMembers([]string{"h1", "h2"}, hosts, now); !slices.Equal(got, []string{"h2"}) {
		t.Errorf("etcd of the old fleet runs on %q", got)
	}
}
