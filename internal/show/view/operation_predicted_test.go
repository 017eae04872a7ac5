package view

import (
	"strings"
	"testing"
	"time"

	"suffrage/membership"
)

func TestOperationShowsThePredictedTime(t *testing.T) {
	for want, figures := range map[bool][]membership.Datum{true: {{Name: "goal_predicted_time", Value: 45, Unit: "s"}}, false: nil} {
		var out strings.Builder
		NewOperationRecord(membership.Operation{Out: "h3", In: "h4", Figures: figures}, time.Time{}).Print(&out)
		if strings.Contains(out.String(), "(predicted: 45") != want || strings.Contains(out.String(), "goal_") {
			t.Errorf("with %v:\n%s", figures, &out)
		}
	}
}
