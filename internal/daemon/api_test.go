package daemon

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"suffrage/fitness"
	"suffrage/internal/base/identity"
	"suffrage/internal/daemon/page"
	"suffrage/internal/daemon/page/pagetest"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

type object = map[string]any

// apiFleet is the API with a real etcd, and with the measurements of a model fleet.
type apiFleet struct {
	t       *testing.T
	client  *fleet.Client
	state   fleet.State
	options page.Options
	openAPI object
}

func (a *apiFleet) Look(context.Context) (fleet.State, error) { return a.state, nil }

func newAPIFleet(t *testing.T) *apiFleet {
	a := &apiFleet{t: t, state: pagetest.Fleet{}.Look(time.Now())}
	a.state.Inputs.Policy.Mode = membership.Active
	var hosts []identity.RosterHost
	for i := range a.state.Inputs.View.Hosts {
		h := &a.state.Inputs.View.Hosts[i]
		h.Facts.Server = &fitness.ServerFacts{Role: "standby", Running: i < 3}
		key, err := identity.GenerateKey()
		a.must(err)
		hosts = append(hosts, identity.RosterHost{Name: h.Name, Address: netip.AddrFrom4([4]byte{127, 0, 9, byte(i + 1)}), Fingerprint: key.Fingerprint()})
	}
	roster, err := identity.NewRoster(hosts)
	a.must(err)
	s := settings.Default()
	s.Host, s.Etcd.Endpoints = "h1", membertest.New(t, membertest.Options{Size: 1}).Endpoints()
	s.Etcd.Timeout = fitness.Duration(20 * time.Second)
	a.client, err = fleet.New(s, nil, roster, nil)
	a.must(err)
	t.Cleanup(func() { _ = a.client.Close() })
	actions := page.Actions{Fleet: a.client, Source: a}
	a.options = page.Options{Source: a, History: &page.History{}, Host: "h1", Owner: actions, API: true, Log: slog.New(slog.DiscardHandler)}
	a.must(yaml.Unmarshal(a.send("/v1/openapi.yaml", nil).Body.Bytes(), &a.openAPI))
	a.openAPI = a.inlineReferences(a.openAPI).(object)
	return a
}

func (a *apiFleet) must(err error) {
	a.t.Helper()
	if err != nil {
		a.t.Fatal(err)
	}
}

func descend(o object, keys ...string) object {
	for _, key := range keys {
		o, _ = o[key].(object)
	}
	return o
}

// inlineReferences replaces each $ref with its target.
func (a *apiFleet) inlineReferences(v any) any {
	switch v := v.(type) {
	case []any:
		for i := range v {
			v[i] = a.inlineReferences(v[i])
		}
	case object:
		if ref, ok := v["$ref"].(string); ok {
			target := descend(a.openAPI, strings.Split(ref, "/")[1:]...)
			if target == nil {
				a.t.Fatalf("the OpenAPI file lacks %s", ref)
			}
			return a.inlineReferences(target)
		}
		for key := range v {
			v[key] = a.inlineReferences(v[key])
		}
	}
	return v
}

func (a *apiFleet) checkSchema(described, value object) {
	a.t.Helper()
	for _, problem := range findViolations("body", descend(described, "content", "application/json", "schema"), value) {
		a.t.Errorf("the OpenAPI file does not allow it: %s", problem)
	}
}

// send gives each request to a new handler, as if the controller had restarted. A nil body makes a GET.
func (a *apiFleet) send(path string, body object, headers ...string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(http.MethodGet, "http://localhost"+path, nil)
	if body != nil {
		text, _ := json.Marshal(body)
		r = httptest.NewRequest(http.MethodPost, "http://localhost"+path, strings.NewReader(string(text)))
		r.Header.Set("Content-Type", "application/json")
	}
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		if r.Header.Set(name, value); name == "Host" {
			r.Host = value
		}
	}
	w := httptest.NewRecorder()
	page.New(a.options).ServeHTTP(w, r)
	return w
}

// call expects a status, and checks the answer against the OpenAPI file.
func (a *apiFleet) call(status int, path string, body object, headers ...string) (answer object) {
	a.t.Helper()
	w := a.send(path, body, headers...)
	if w.Code != status {
		a.t.Errorf("%s %.200s %q: got %d, want %d: %s", path, fmt.Sprint(body), headers, w.Code, status, w.Body)
	}
	if strings.HasPrefix(path, "/v1/hosts/") {
		path = "/v1/hosts/{host}"
	}
	operation := descend(a.openAPI, "paths", path, "get")
	if body != nil {
		operation = descend(a.openAPI, "paths", path, "post")
	}
	described := descend(operation, "responses", strconv.Itoa(w.Code))
	media, _, _ := strings.Cut(w.Header().Get("Content-Type"), ";")
	if described == nil || w.Body.Len() > 0 && descend(described, "content", media) == nil {
		a.t.Errorf("the OpenAPI file has no %d with %q for %s", w.Code, media, path)
	}
	if media == "application/json" {
		a.must(json.Unmarshal(w.Body.Bytes(), &answer))
		a.checkSchema(described, answer)
	}
	if body != nil && w.Code == http.StatusOK {
		a.checkSchema(descend(operation, "requestBody"), body)
	}
	return answer
}

// plan returns the body that applies the plan.
func (a *apiFleet) plan(body object) object {
	a.t.Helper()
	return withKey(withKey(body, "by", "anna"), "digest", a.call(200, "/v1/plan", body)["digest"])
}

func withKey(o object, key string, value any) object {
	o = maps.Clone(o)
	o[key] = value
	return o
}

func (a *apiFleet) expectEntries(want int) []etcd.LogEntry {
	a.t.Helper()
	words, err := etcd.LogEntries(a.t.Context(), a.client.KV, 100)
	if err != nil || len(words) != want {
		a.t.Fatalf("the history has %v, %v; want %d entries", words, err, want)
	}
	return words
}

func TestAPIActsOnce(t *testing.T) {
	a := newAPIFleet(t)
	var applied []object
	for i, body := range []object{
		{"action": "pause", "reason": "new\u00a0rack"}, {"action": "resume"}, {"action": "resume"},
		{"action": "pin", "host": "h1"}, {"action": "unpin", "host": "h1"}, {"action": "unpin", "host": "h1"},
		{"action": "ineligible", "host": "h5"}, {"action": "eligible", "host": "h5"}, {"action": "swap", "host": "h3", "in": "h4"},
	} {
		body = a.plan(body)
		a.expectEntries(i)
		var all sync.WaitGroup
		var acted atomic.Int32
		for range 3 {
			all.Go(func() {
				if a.call(200, "/v1/apply", body)["repeated"] == false {
					acted.Add(1)
				}
			})
		}
		all.Wait()
		if by := a.expectEntries(i + 1)[0].By; acted.Load() != 1 || by != "anna, through the API on h1 from 192.0.2.1:1234" {
			t.Errorf("%v acted %d times, by %s", body, acted.Load(), by)
		}
		applied = append(applied, body)
	}
	// The swap is undone and the pause is lifted, so their plans would be possible again.
	request, err := etcd.LoadRequest(t.Context(), a.client.KV)
	a.must(err)
	a.must(etcd.ClearRequest(t.Context(), a.client.KV, nil, *request, nil))
	for _, body := range applied {
		if answer := a.call(200, "/v1/apply", body); answer["repeated"] != true {
			t.Errorf("a late %v: %v", body, answer)
		}
	}
	a.expectEntries(len(applied))
}

func TestAPIUndoesOnce(t *testing.T) {
	a := newAPIFleet(t)
	a.call(409, "/v1/plan", object{"action": "undo"})
	a.state.Inputs.Open = pagetest.Fleet{Open: true}.Look(time.Now()).Inputs.Open
	undo := a.plan(object{"action": "undo"})
	first, second := a.call(200, "/v1/apply", undo), a.call(200, "/v1/apply", undo)
	if what := a.expectEntries(1)[0].What; what != "operations undo "+a.state.Inputs.Open.ID || first["repeated"] != false || second["repeated"] != true {
		t.Errorf("%s: %v, and then %v", what, first, second)
	}
}

func TestAPIRepeatsAnUnknownOutcome(t *testing.T) {
	a := newAPIFleet(t)
	pause := a.plan(object{"action": "pause"})
	a.client.KV.KV = pagetest.LossyKV{KV: a.client.KV.KV}
	first, second := a.call(504, "/v1/apply", pause), a.call(200, "/v1/apply", pause)
	if a.expectEntries(1); first["code"] != "outcome-unknown" || second["repeated"] != true {
		t.Errorf("%v, and then %v", first, second)
	}
}

func TestAPIRefuses(t *testing.T) {
	a := newAPIFleet(t)
	pause, swap := a.plan(object{"action": "pause"}), a.plan(object{"action": "swap", "host": "h3", "in": "h4"})
	for _, path := range []string{"/v1/plan", "/v1/apply"} {
		a.call(403, path, pause, "Origin: http://other.example")
		a.call(403, path, pause, "Origin: null")
		a.call(403, path, pause, "Sec-Fetch-Site: same-site")
		a.call(415, path, pause, "Content-Type: text/plain")
		a.call(421, path, pause, "Host: other.example", "Origin: http://other.example")
		a.call(413, path, withKey(pause, "reason", strings.Repeat("a", 5000)))
		for key, value := range (object{"action": "reset", "host": "h1", "in": "h1", "force": true, "by": 7, "reason": "two\nlines"}) {
			a.call(400, path, withKey(pause, key, value))
		}
	}
	for key, value := range (object{"action": "resume", "digest": "", "by": " "}) {
		a.call(400, "/v1/apply", withKey(pause, key, value))
	}
	conflicts := func(code, path string, body object) {
		t.Helper()
		if answer := a.call(409, path, body); answer["code"] != code {
			t.Errorf("%v: got %v, want %s", body, answer, code)
		}
	}
	conflicts("refused", "/v1/plan", withKey(swap, "in", "h9"))
	pin := a.plan(object{"action": "pin", "host": "h3"})
	a.state = pagetest.Fleet{Slow: "h3"}.Look(time.Now()) // in dry-run, and the pin would now prevent a swap
	conflicts("refused", "/v1/apply", swap)
	conflicts("plan-changed", "/v1/apply", pin)
	a.expectEntries(0)

	a.call(200, "/v1/apply", withKey(pause, "by", "ben"))
	conflicts("plan-changed", "/v1/apply", pause)
	resume := a.plan(object{"action": "resume"})
	owner := a.options.Owner
	a.options.Owner = nil
	a.call(405, "/v1/apply", resume)
	a.options.Owner, a.options.API = owner, false
	a.call(404, "/v1/apply", resume)
	if a.expectEntries(1); settings.Default().Controller.Page.API {
		t.Error("the API is on by default")
	}
}

func TestAPIReadsHaveAnETag(t *testing.T) {
	a := newAPIFleet(t)
	for _, model := range []pagetest.Fleet{{Slow: "h3", Open: true}, {Down: "h2", OnPurpose: "h2"}} {
		for _, path := range []string{"/v1/fleet", "/v1/hosts/h2"} {
			known := `If-None-Match: "other", ` + a.send(path, nil).Header().Get("ETag")
			a.call(304, path, nil, known)
			a.state = model.Look(time.Now())
			a.call(200, path, nil, known)
		}
	}
	a.call(404, "/v1/hosts/h9", nil)
}
