package main

import (
	"context"
	"encoding/json"
	"html"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"suffrage/internal/daemon/page"
	"suffrage/internal/daemon/page/pagetest"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/show/view"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

// TestAllViewsShowOneVerdict compares status, its JSON and its exit code, top, the web UI and the API. Each state of
// the fleet's own cluster comes alone, beside the old cluster, and replaced by a new one.
func TestAllViewsShowOneVerdict(t *testing.T) {
	noController := func(l *fleet.State) { l.Controller, l.ControllerNote, l.Leads = nil, "none leads", false }
	noAPIServer := func(l *fleet.State) { l.Inputs.View.Error = "the owner's marks could not be read" }
	noMembers := func(l *fleet.State) { l.Inputs.View.Members, l.Inputs.View.Error = nil, "permission denied" }
	noEtcdYet := func(l *fleet.State) {
		noMembers(l)
		l.Inputs.View.Unanswered, l.Inputs.View.Hosts[0].Datastore = true, new(false)
	}
	split := func(l *fleet.State) {
		noMembers(l)
		l.Inputs.View.Clusters = []membership.Cluster{{ID: "a", Hosts: []string{"h1", "h2"}}, {ID: "b", Hosts: []string{"h3"}}}
	}
	dataDiffer := func(l *fleet.State) {
		v := &l.Inputs.View
		v.Data = &membership.Data{At: l.Inputs.Now, Revision: 9}
		for _, m := range v.Voters() {
			v.Data.Hashes = append(v.Data.Hashes, membership.MemberHash{Member: m.ID, Hash: "a1b2c3d4"})
		}
		v.Data.Hashes[0].Hash = "00c0ffee"
	}
	cases := []struct {
		model  string // in pagetest.States
		name   string // of the change
		change func(*fleet.State)
		state  fleet.HealthState
		title  string
		code   int
	}{
		{"healthy", "", nil, "healthy", "Healthy", 0},
		{"starting", "", nil, "healthy", "Healthy", 0},
		{"laptops", "", nil, "healthy", "Healthy", 0},
		{"best-would-gain", "", nil, "healthy", "Healthy", 0},
		{"slow-host", "", nil, "healthy", "Healthy", 0},
		{"slow-within-limits", "", nil, "healthy", "Healthy", 0},
		{"swap", "", nil, "healthy", "Healthy", 0},
		{"paused", "", nil, "healthy", "Healthy", 0},
		{"silent-agent", "", nil, "healthy", "Healthy", 0},
		{"healthy", "no API server", noAPIServer, "degraded", "Degraded", 0},
		{"healthy", "no controller", noController, "no-controller", "No controller", 0},
		{"healthy", "data differ", dataDiffer, "data-differ", "Data differ", 1},
		{"dead-etcd", "data differ", dataDiffer, "at-risk", "At risk", 5},
		{"sleeping-voter", "", nil, "at-risk", "At risk", 5},
		{"dead-etcd", "", nil, "at-risk", "At risk", 5},
		{"maintenance", "", nil, "at-risk", "At risk", 5},
		{"dead-etcd", "no API server", noAPIServer, "at-risk", "At risk", 5},
		{"dead-etcd", "no controller", noController, "at-risk", "No controller, at risk", 5},
		{"full-database", "", nil, "writes-fail", "Writes fail", 6},
		{"full-database", "no controller", noController, "writes-fail", "Writes fail", 6},
		{"no-quorum", "", nil, "quorum-lost", "Quorum lost", 4},
		{"cut-off", "", nil, "unknown", "Unknown", 1},
		{"healthy", "no member list", noMembers, "unknown", "Unknown", 1},
		{"healthy", "no etcd yet", noEtcdYet, "unknown", "Unknown", 1},
		{"healthy", "split", split, "split", "Split", 1},
	}
	covered := map[string]bool{}
	for _, c := range cases {
		covered[c.model] = true
		t.Run(strings.TrimSpace(c.model+" "+c.name), func(t *testing.T) {
			l := pagetest.States[c.model].Look(time.Now())
			if c.change != nil {
				c.change(&l)
				l.Decision = membership.Decide(l.Inputs)
			}
			checkVerdict(t, l, c.state, c.state, c.title, c.code)
			code := max(c.code, 1) // a second cluster turns 0 into 1, and changes no other code
			l.OtherCluster = &fleet.OtherCluster{Text: "etcd runs on h8", Next: "stop it"}
			checkVerdict(t, l, "old-cluster-runs", c.state, "Old cluster runs", code)
			l.OtherCluster = &fleet.OtherCluster{Newer: true, Text: "h9 replaced this cluster", Next: "choose one"}
			checkVerdict(t, l, "replaced", c.state, "Replaced", code)
		})
	}
	for model := range pagetest.States {
		if !covered[model] {
			t.Errorf("the table lacks the state %q", model)
		}
	}
}

var webVerdict = regexp.MustCompile(`<h2 id="quorum"[^>]*><span[^>]*>(.)</span> ([^<:]*): `)

func checkVerdict(t *testing.T, l fleet.State, state, own fleet.HealthState, title string, code int) {
	t.Helper()
	v := showEverywhere(t, l)
	label := strings.ToUpper(title) + ": "
	if state == "healthy" {
		label = "healthy: "
	}
	for name, text := range map[string]string{"status": v.status, "top": v.top} {
		if !strings.HasPrefix(text, label) {
			t.Errorf("%s does not begin with %q:\n%s", name, label, text)
		}
	}
	// Trouble below the headline takes the tick from a healthy fleet too.
	found := webVerdict.FindStringSubmatch(v.webUI)
	if found == nil || !strings.EqualFold(found[2], title) || found[1] == "✓" && state != "healthy" {
		t.Errorf("the web UI says %q, want %q", found, title)
	}
	for name, text := range map[string]string{"status -o json": v.statusJSON, "the API": v.api} {
		var got struct{ Health fleet.Health }
		if err := json.Unmarshal([]byte(text), &got); err != nil || got.Health.State != state || got.Health.Own != own {
			t.Errorf("%s has %+v (%v), want %s and %s", name, got.Health, err, state, own)
		}
		if got := statusExitCode(got.Health); got != code {
			t.Errorf("%s: the exit code is %d, want %d", state, got, code)
		}
	}
	if o := l.OtherCluster; o != nil {
		for name, text := range v.byName() {
			if !strings.Contains(text, o.Text) || !strings.Contains(text, o.Next) {
				t.Errorf("%s does not say %q and %q", name, o.Text, o.Next)
			}
			if o.Newer && strings.Contains(text, "cluster reset") {
				t.Errorf("%s advises a reset of a replaced cluster, which would make a third one", name)
			}
		}
	}
}

// A steady fleet has no refusal that would mention the pause.
func TestAllViewsShowAPause(t *testing.T) {
	now := time.Now()
	for name, c := range map[string]struct {
		pause membership.Say
		want  string // the name and the age, or empty if no pause is shown
	}{
		"paused":         {membership.Say{Value: true, By: "ben", At: now.Add(-3 * time.Hour)}, "by ben 3 h ago: "},
		"without a time": {membership.Say{Value: true, By: "ben"}, "by ben: "},
		"resumed":        {membership.Say{By: "ben", At: now}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			c.pause.Reason = "new switch"
			l := pagetest.Fleet{K3s: true}.Look(now)
			l.Inputs.Policy.Paused = &c.pause
			l.Decision = membership.Decide(l.Inputs)
			v := showEverywhere(t, l)
			var decision, mode strings.Builder
			view.PrintPlan(&decision, l, now)
			view.NewMode(&fleet.Client{Settings: settings.Default()}, etcd.Policy{Paused: &c.pause}).Print(&mode)
			texts := map[string]string{"status": v.status, "top": v.top, "top's decision": decision.String(), "mode": mode.String()}
			for _, path := range []string{"/", "/hosts/h1", "/operations", "/events"} {
				texts[path] = htmlTag.ReplaceAllString(serveState(t, l, path), "")
			}
			for name, text := range texts {
				text = strings.Join(strings.Fields(text), " ")
				if pauseEffect.MatchString(text) != c.pause.Value || !strings.Contains(text, c.want) {
					t.Errorf("%s: want %q in\n%s", name, c.want, text)
				}
			}
			for _, text := range []string{v.statusJSON, v.api} {
				var got struct{ Paused membership.Say }
				if err := json.Unmarshal([]byte(text), &got); err != nil || got.Paused.Value != c.pause.Value || !got.Paused.At.Equal(c.pause.At) {
					t.Errorf("the JSON has %+v (%v), want %+v", got.Paused, err, c.pause)
				}
			}
		})
	}
}

func TestAllViewsAdviseOneCommandForADeadHost(t *testing.T) {
	const replace, remove = "suffrage host replace h3", "suffrage remove-dead h3"
	commands := regexp.MustCompile(`suffrage (host replace|remove-dead|authority) \w+`)
	for name, c := range map[string]struct {
		fleet pagetest.Fleet
		want  string
	}{
		"the host is gone":      {pagetest.Fleet{Down: "h3", Silent: "h3", Backups: true}, replace},
		"only its etcd is gone": {pagetest.Fleet{Down: "h3", Backups: true}, remove},
		"a fleet made by hand":  {pagetest.Fleet{Down: "h3", Silent: "h3"}, remove},
	} {
		l := c.fleet.Look(time.Now())
		var plan strings.Builder
		view.PrintPlan(&plan, l, l.Inputs.Now)
		texts := showEverywhere(t, l).byName()
		texts["plan"] = plan.String()
		for where, text := range texts {
			if got := slices.Compact(commands.FindAllString(text, -1)); !slices.Equal(got, []string{c.want}) {
				t.Errorf("%s: %s advises %q, want %q", name, where, got, c.want)
			}
		}
	}
}

func TestEachScreenShowsOneWriteTime(t *testing.T) {
	// Each match has the time that a write takes now.
	times := regexp.MustCompile(`[Aa] write (?:takes|falls from|would take [\d.]+ m?s(?: \(.*?\))? instead of) ([\d.]+ m?s)` +
		`|(, [\d.]+ m?s with h\d)`)
	states, best := maps.Clone(pagetest.States), pagetest.Laptops
	best.Best = true
	states["the README's"], states["the README's with best"] = pagetest.Laptops, best
	for name, f := range states {
		l := f.Look(time.Now())
		var plan, preview strings.Builder
		view.PrintPlan(&plan, l, l.Inputs.Now)
		view.PrintActivePreview(&preview, l.Inputs, membership.PlaceBest)
		v := showEverywhere(t, l)
		for where, text := range map[string]string{"status": v.status, "top": v.top, "plan": plan.String(), "the preview": preview.String(),
			"the web UI": htmlTag.ReplaceAllString(v.webUI, "")} {
			var got []string
			for _, m := range times.FindAllStringSubmatch(strings.Join(strings.Fields(text), " "), -1) {
				got = append(got, m[1]+m[2])
			}
			if got = slices.Compact(got); len(got) > 1 || len(got) == 0 && f.Best {
				t.Errorf("%s: %s shows the write times %q", name, where, got)
			}
		}
	}
}

func TestPlanInModeActiveIsNoMereProposal(t *testing.T) {
	l := pagetest.Fleet{Slow: "h3"}.Look(time.Now())
	l.Inputs.Policy.Mode = membership.Active
	l.Decision.Mode = membership.Active
	v := showEverywhere(t, l)
	for where, text := range map[string]string{"status": v.status, "top": v.top, "the web UI": v.webUI} {
		if text = strings.ToLower(text); !strings.Contains(text, "about to ") || regexp.MustCompile(`would (swap|move)`).MatchString(text) {
			t.Errorf("%s:\n%s", where, text)
		}
	}
}

func TestNoViewAdvisesToReplaceAHostWithANewerCA(t *testing.T) {
	l := pagetest.Fleet{Down: "h3", Silent: "h3"}.Look(time.Now())
	l.OtherCluster = &fleet.OtherCluster{Newer: true, Hosts: []string{"h3"}, Text: "h3 replaced this cluster."}
	l.Inputs.HasSignedList = true
	l.FinishAdvice()
	for where, text := range showEverywhere(t, l).byName() {
		if strings.Contains(text, "host replace") || strings.Contains(text, "remove-dead") {
			t.Errorf("%s:\n%s", where, text)
		}
	}
}

var (
	htmlTag     = regexp.MustCompile(`<[^>]*>`)
	pauseEffect = regexp.MustCompile(`no new operation starts.*new switch`)
)

// fleetViews are what each view shows of one state. status and top are on one line each.
type fleetViews struct{ status, statusJSON, top, webUI, api string }

func (v fleetViews) byName() map[string]string {
	return map[string]string{"status": v.status, "status -o json": v.statusJSON, "top": v.top, "the web UI": v.webUI, "the API": v.api}
}

func showEverywhere(t *testing.T, l fleet.State) fleetViews {
	t.Helper()
	var text, asJSON, top strings.Builder
	s := view.NewStatus(settings.Settings{}, l)
	s.SetAuthority(l.Authority)
	s.Print(&text)
	if err := view.WriteJSON(&asJSON, s); err != nil {
		t.Fatal(err)
	}
	unwrap := func(text string) string { return strings.Join(strings.Fields(text), " ") }
	s.Answer().Print(&top) // top prints its table between these two parts
	s.Answer().PrintMode(&top)
	return fleetViews{unwrap(text.String()), asJSON.String(), unwrap(top.String()), html.UnescapeString(serveState(t, l, "/")), serveState(t, l, "/v1/fleet")}
}

// fixedSource gives the web UI always the same state.
type fixedSource fleet.State

func (s fixedSource) Look(context.Context) (fleet.State, error) { return fleet.State(s), nil }

// serveState returns the web UI's answer for a path.
func serveState(t *testing.T, l fleet.State, path string) string {
	t.Helper()
	w := httptest.NewRecorder()
	h := page.New(page.Options{Source: fixedSource(l), History: &page.History{}, Host: "h1", Log: slog.New(slog.DiscardHandler)})
	h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "http://127.0.0.1:7403"+path, nil))
	if w.Code != http.StatusOK {
		t.Fatalf("%s: status %d: %s", path, w.Code, w.Body)
	}
	return w.Body.String()
}
