package host

import (
	"context"
	"errors"
	"os"
	"testing"

	"suffrage/internal/base/datafence"
	"suffrage/internal/base/durable"
	"suffrage/membership"
)

// memberList is a Fleet that knows only its members.
type memberList struct {
	Fleet
	peers map[string]string
	err   error
}

func (l memberList) Members(context.Context) (map[string]string, error) { return l.peers, l.err }

// An older release left no fence in K3s's data directory, or the owner has deleted server/db.
func TestDataFenceReturnsOnlyOnAProvenNonMember(t *testing.T) {
	others := memberList{peers: map[string]string{"a1": peer1}}
	for _, tt := range []struct {
		why   string
		fleet memberList
		do    func(*machine)
		want  bool
	}{
		{"a former server", others, func(*machine) {}, true},
		{"no quorum answers", memberList{err: errors.New("no leader")}, func(*machine) {}, false},
		{"etcd lists it", memberList{peers: map[string]string{"a4": peer4}}, func(*machine) {}, false},
		{"it has a datastore", others, func(m *machine) { m.withDatastore() }, false},
		{"the owner has lifted the other fence", others, func(m *machine) { _ = os.Remove(m.data + "/" + fenceFile) }, false},
		{"it is joining", others, func(m *machine) { _ = durable.Folder{Path: m.data}.WriteJSON(roleFile, roleRecord{Role: Voter}) }, false},
	} {
		m := newK3sVoter(t)
		s := m.server()
		give(t, s, m.as(order(membership.Retire, 9, "op", "aa")))
		if !datafence.IsSet(m.datastore) || os.RemoveAll(m.datastore) != nil {
			t.Fatal("a retired server has no fence in its data directory")
		}
		tt.do(m)
		s.options.Fleet = tt.fleet
		if _, err := s.FinishSwap(t.Context()); err != nil || datafence.IsSet(m.datastore) != tt.want {
			t.Errorf("%s: fenced is %t: %v", tt.why, !tt.want, err)
		}
	}
}
