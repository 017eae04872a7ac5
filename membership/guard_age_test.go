package membership

import (
	"strings"
	"testing"
)

func TestNoResetIsAdvisedWhileEtcdServes(t *testing.T) {
	for _, serves := range []bool{true, false} {
		view := View{Error: "a read has failed", Members: []Member{{Name: "h1", Responding: serves}}}
		r := Refusal{Code: MembershipUnknown, Kind: Hold, Since: testNow.Add(-2 * holdTimeout)}
		r.escalateIfLasting(Inputs{Now: testNow, View: view})
		if r.Kind != Owner || strings.Contains(r.Next, "cluster reset") == serves {
			t.Errorf("etcd serves: %v; %s: %s", serves, r.Kind, r.Next)
		}
	}
}
