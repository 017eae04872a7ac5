package agent

import (
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/poll/polltest"
)

// raw asks an agent for its report, with the query of some controller.
func raw(t *testing.T, f *testFleet, from, host, query string) (r fitness.Report) {
	t.Helper()
	c := f.client(from)
	h, _ := f.load().ByName(host)
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "https://"+connectionName(h)+"/v1/report"+query, nil)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := c.transport.RoundTrip(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil || json.Unmarshal(b, &r) != nil {
		t.Fatalf("%v: %.400s", err, b)
	}
	return r
}

// During an upgrade a controller of the first release reads new agents.
func TestControllersOfTheFirstReleaseReadThisAgent(t *testing.T) {
	f := newTestFleet(t, "h1", "h2")
	a := f.start(f.options("h2"))
	a.store.addRing("mood", "") // a signal of a later version
	f.start(f.options("h1"))
	polltest.Until(t, time.Minute, "h2 has measured", func() bool {
		r := a.Report(0)
		return len(series(r, fitness.RTT, "h1").Samples) > 2 && len(series(r, fitness.Memory, "").Samples) > 0
	})

	r := raw(t, f, "h1", "h2", "")
	if err := firstValidate(&r, "h2", f.load(), 0); err != nil {
		t.Errorf("the first release rejects what this agent tells: %v", err)
	}
	if len(series(r, fitness.RTT, "h1").Samples) == 0 || len(series(r, fitness.Memory, "").Samples) == 0 {
		t.Errorf("the signals of the first release are not all there: %+v", r.Series)
	}
	// A controller that ignores unknown values gets everything.
	r = raw(t, f, "h1", "h2", "?unknown=ignored")
	if !slices.ContainsFunc(r.Series, func(s fitness.Series) bool { return s.Signal == "mood" }) {
		t.Errorf("the new signal is missing: %+v", r.Series)
	}
	if err := firstValidate(&r, "h2", f.load(), 0); err == nil {
		t.Error("the first release takes a new signal: then this test proves nothing")
	}
}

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

func TestReportHasOnlyTheNamedPeers(t *testing.T) {
	f := newTestFleet(t, "h1", "h2", "h3")
	a := f.start(f.options("h1"))
	polltest.Until(t, time.Minute, "h3 is pinged", func() bool { return len(series(a.Report(0), fitness.RTT, "h3").Samples) > 0 })
	r, err := f.client("h2").PullPeers(t.Context(), "h1", 0, []string{"h2"})
	has := map[string]bool{}
	for _, s := range r.Series {
		has[s.Peer] = true
	}
	if err != nil || !has[""] || !has["h2"] || has["h3"] {
		t.Errorf("it has series of %v, want its own and those of h2: %v", has, err)
	}
}
