package control

import (
	"context"
	"errors"
	"testing"

	"suffrage/fitness"
	"suffrage/membership"
)

// failingDemote is an API server that takes no write.
type failingDemote struct{ Removals }

func (failingDemote) Demote(_ context.Context, host string) error { return errors.New(host) }

// A regrade stays open while the Node of an etcd-only server has the role control-plane.
func TestFinishDemotesAgain(t *testing.T) {
	h := membership.Host{Name: "h2", Reachable: true, Node: &membership.Node{ControlPlane: true}}
	h.Facts.Server = &fitness.ServerFacts{Grade: fitness.EtcdOnly}
	o := Operator{Removals: failingDemote{}} // it has no journal to clear
	d := membership.Decision{Operation: &membership.Operation{Regrade: "h2"}, Step: &membership.Act{Verb: membership.Finish, Outcome: membership.Completed}}
	err := o.finishOperation(t.Context(), membership.Inputs{View: membership.View{Hosts: []membership.Host{h}}}, d)
	if err == nil || err.Error() != "h2" {
		t.Errorf("got %v, want the error of Demote", err)
	}
}
