package agent

import (
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"

	"suffrage/fitness"
)

// This controller can read agents of later versions.
func TestWhatOnlyANewerAgentTellsIsIgnored(t *testing.T) {
	b, err := json.Marshal(honest())
	if err != nil {
		t.Fatal(err)
	}
	newer := string(b)
	for _, change := range [][2]string{
		{`"series":[`, `"weather":{"sun":true},"series":[{"signal":"mood","samples":[{"n":1,"t":1,"v":-7,"s":"blue","colour":3}]},`},
		{`"s":"failed"`, `"s":"asleep"`},
		{`"class":"wired"`, `"class":"pigeon"`},
		{`"facts":{`, `"facts":{"moon":"full","paths":[{"peer":"h1","kind":"magic"},{"peer":"h1","kind":"direct"}],"server":{"role":"witness","starts":1},`},
	} {
		if !strings.Contains(newer, change[0]) {
			t.Fatalf("%s is not in %s", change[0], newer)
		}
		newer = strings.Replace(newer, change[0], change[1], 1)
	}
	f := newTestFleet(t, "h1", "h2")
	hostile(t, f, "h2", []string{"h2"}, func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, newer) })
	got, err := f.client("h1").Pull(t.Context(), "h2", 0)
	if err != nil {
		t.Fatal(err)
	}
	if len(got.Series) != 3 || len(got.Series[0].Samples) != 3 || got.Series[2].Samples[0].State != fitness.Failed {
		t.Errorf("series %+v: want the three that are known, and an unknown state as a failure", got.Series)
	}
	facts := got.Facts
	if facts.Link.Class != fitness.UnknownLink || len(facts.Paths) != 1 || facts.Server != nil || !strings.Contains(facts.ServerError, "upgrade") {
		t.Errorf("facts %+v", facts)
	}
}
