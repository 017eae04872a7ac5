package view

import (
	"encoding/json"
	"io"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/daemon/page/pagetest"
	"suffrage/internal/fleet/settings"
)

func TestStatusAndExplainNameACauseOnce(t *testing.T) {
	for _, down := range []string{"", "h3"} {
		l := pagetest.Fleet{Down: down}.Look(time.Date(2026, 3, 3, 12, 0, 0, 0, time.UTC))
		l.Inputs.View.Hosts[2].Facts.Symptoms = &fitness.Symptoms{Load: fitness.Load{Memory: 0.6, SwapIns: 3000}}
		for _, shown := range []interface{ Print(io.Writer) }{NewStatus(settings.Settings{}, l), Explain(l, "h3")} {
			var screen strings.Builder
			shown.Print(&screen)
			said := strings.Join(strings.Fields(screen.String()), " ")
			if strings.Count(said, "h3 has too little memory.") != 1 || strings.Count(said, "→ Move pods") != 1 {
				t.Errorf("want the cause and its remedy once:\n%s", said)
			}
			if data, err := json.Marshal(shown); err != nil || !strings.Contains(string(data), `"findings":[{"host":"h3","cause":"memory"`) {
				t.Errorf("%T lacks the finding in JSON: %v", shown, err)
			}
		}
		if found := Explain(l, "h1").Findings; len(found) > 0 {
			t.Errorf("h1 has the findings of h3: %v", found)
		}
	}
}
