package admission

import (
	"context"
	"fmt"
	"testing"

	"suffrage/internal/base/identity"
)

// regrowRegister is etcd after a restore.
type regrowRegister struct {
	*fakeRegister
	has bool
}

func (r *regrowRegister) HasRegrow(context.Context) (bool, error) { return r.has, nil }

func TestFirstVotersOfAnOlderRestoreBecomeStandbys(t *testing.T) {
	f := newFleet(t)
	etcd := &regrowRegister{fakeRegister: f.etcd}
	f.newRegister = func(*identity.Authority, *identity.List) Register { return etcd }
	f.must(f.editAndSign(t.Context(), func(l *identity.List) (bool, error) {
		l.Voters, l.First = 5, []string{"h1", "h2", "h3", "h4"}
		return true, nil
	}))
	expect := func(want string) {
		t.Helper()
		f.must(f.releaseFirstVoters(t.Context()))
		if l := f.List(); fmt.Sprint(l.Voters, l.First, len(l.Hosts)) != want {
			t.Fatalf("%d first voters %v of %d hosts, want %s", l.Voters, l.First, len(l.Hosts), want)
		}
	}
	expect("5 [h1 h2 h3 h4] 4") // the controller has not read the number yet
	etcd.has = true
	expect("1 [h1] 4")
	number := f.List().Number
	if expect("1 [h1] 4"); f.List().Number != number {
		t.Error("it signs the same list again")
	}
}
