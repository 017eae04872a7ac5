package authority

import (
	"testing"

	"suffrage/internal/service/admission"
	"suffrage/membership"
)

func TestRestartByHandUsesMaintenance(t *testing.T) {
	const (
		intro   = "Restart etcd on h1, one after the other. Wait each time until 'suffrage status' says healthy:\n"
		bare    = "  sudo systemctl restart suffrage-member\n"
		guarded = "  sudo suffrage host down HOST --no-drain &&\n  sudo systemctl restart suffrage-member &&\n  sudo suffrage host up HOST\n"
	)
	for _, c := range []struct {
		name    string
		members []membership.Member
		want    string
	}{
		{"one voter", []membership.Member{{}}, bare},
		{"two voters and a learner", []membership.Member{{}, {}, {Learner: true}}, bare},
		{"three voters", []membership.Member{{}, {}, {}}, guarded},
	} {
		if got := describeRotationWait(admission.Replacement{Restart: []string{"h1"}}, false, c.members); got != intro+c.want {
			t.Errorf("%s: got\n%swant\n%s", c.name, got, intro+c.want)
		}
	}
}

func TestAFailedReadHidesNoOperation(t *testing.T) {
	for _, serves := range []bool{true, false} {
		v := membership.View{Error: "timeout", Members: []membership.Member{{Responding: serves}}}
		if got := mayRunOperation(v); got != serves {
			t.Errorf("a voter serves: %t; looks for an operation: %t", serves, got)
		}
	}
}
