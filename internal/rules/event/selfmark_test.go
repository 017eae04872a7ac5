package event

import (
	"strings"
	"testing"

	"suffrage/membership"
)

func TestOwnerHearsOfAHostThatMarksItself(t *testing.T) {
	itself := membership.ByHostItself("root", "h2")
	for _, tt := range []struct {
		why  string
		mark membership.Say
		told bool
	}{
		{"it marked itself", membership.Say{Value: true, By: itself, At: minute(-1)}, true},
		{"the owner marked it on a server", membership.Say{Value: true, By: "anna", At: minute(-1)}, false},
		{"it withdrew", membership.Say{By: itself, At: minute(-1)}, false},
		{"that was long ago", membership.Say{Value: true, By: itself, At: minute(-600)}, false},
	} {
		r := healthyRound()
		r.Inputs.View.Hosts[1].Mark.Eligible = &tt.mark
		news := r.Findings().News
		if told := len(news) == 1 && strings.HasSuffix(news[0].Next.String(), "suffrage host ineligible h2"); told != tt.told {
			t.Errorf("%s: %+v", tt.why, news)
		}
	}
}
