package membership_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"html"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"suffrage/internal/daemon/page"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/rules/diagnosis"
	"suffrage/internal/rules/event"
	"suffrage/internal/show/view"
	"suffrage/membership"
	"suffrage/membership/control"
	"suffrage/membership/memtest"
)

// reading is what one reader tells the owner about a situation.
type reading struct {
	// text is all that it shows.
	text string
	// next has the next steps of the refusals that it shows, by code or by "code(subject)".
	next map[string]string
	// alarms are the things that it shows in red, or calls the owner for.
	alarms []string
}

const status = "status"

// readEverywhere gives a situation to each reader in the way of the product. The log and the Events get the controller's own
// decision, and the others get the fleet's state.
func readEverywhere(t *testing.T, in membership.Inputs) map[string]reading {
	t.Helper()
	raw := membership.Decide(in)
	state := fleet.State{Inputs: in, Decision: raw}
	if in.IsReplaced {
		state.OtherCluster = &fleet.OtherCluster{Newer: true, Text: "a restore has replaced this cluster"}
	}
	state.FinishAdvice()

	return map[string]reading{
		status:          readStatus(state),
		"the web UI":    readWebUI(t, state),
		"notifications": readNotifications(state),
		"the log":       readLog(t, in, raw),
		"the Events":    readEvents(in, raw),
	}
}

func keyOfRefusal(code membership.Code, subject string) string {
	if subject == "" {
		return string(code)
	}
	return fmt.Sprintf("%s(%s)", code, subject)
}

func readStatus(l fleet.State) reading {
	s := view.NewStatus(settings.Settings{}, l)
	var screen strings.Builder
	s.Print(&screen)

	r := reading{text: oneLine(screen.String()), next: map[string]string{}}
	for _, refusal := range slices.Concat(s.Decision.OfLeader(), s.Decision.Refusals) { // its JSON has those
		r.next[keyOfRefusal(refusal.Code, refusal.Subject)] = refusal.Next
		r.text += "\n" + refusal.Next
	}
	if s.Answer().Severity == diagnosis.Danger {
		r.alarms = []string{screen.String()}
	}
	return r
}

// shownState is the state that webUI shows.
type shownState struct{ fleet.State }

func (s *shownState) Look(context.Context) (fleet.State, error) { return s.State, nil }

var (
	shownInWebUI shownState
	webUI        = page.New(page.Options{Source: &shownInWebUI, History: &page.History{}, Host: "h1", Log: slog.New(slog.DiscardHandler)})

	htmlTag        = regexp.MustCompile(`<[^>]*>`)
	refusalInWebUI = regexp.MustCompile(`(?s)<p class="code"><code>(.*?)</code>(?: <b>(.*?)</b>)?.*?→ </span>(.*?)</p>`)
	dangerInWebUI  = regexp.MustCompile(`(?s)class="(?:answer|item) danger".*?</div>`)
)

func readWebUI(t *testing.T, l fleet.State) reading {
	t.Helper()
	shownInWebUI.State = l
	w := httptest.NewRecorder()
	webUI.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "http://localhost/", nil))
	if w.Code != http.StatusOK {
		t.Fatalf("the web UI answers with %d: %s", w.Code, w.Body)
	}

	body := w.Body.String()
	plain := func(markup string) string { return html.UnescapeString(htmlTag.ReplaceAllString(markup, "")) }
	r := reading{text: plain(body), next: map[string]string{}, alarms: dangerInWebUI.FindAllString(body, -1)}
	for _, m := range refusalInWebUI.FindAllStringSubmatch(body, -1) {
		r.next[keyOfRefusal(membership.Code(m[1]), plain(m[2]))] = plain(m[3])
	}
	return r
}

func readNotifications(l fleet.State) reading {
	round := event.Round{Inputs: l.Inputs, Decision: l.Decision}
	f, r := round.Findings(), reading{next: map[string]string{}}
	for _, n := range slices.Concat(f.Problems, f.News) {
		r.text += n.Text.Plain() + "\n" + n.Next.Plain() + "\n"
	}

	for _, n := range f.Problems {
		if n.Kind != event.VoterUnfit { // that is the reason for a swap, and no alarm about it
			r.alarms = append(r.alarms, n.Title)
		}
		isIts := func(refusal membership.Refusal) bool {
			return n.ID == event.ID{Kind: event.OwnerNeeded, Key: string(refusal.Code)} && refusal.Kind == membership.Owner
		}
		if its := slices.DeleteFunc(slices.Clone(l.Decision.Refusals), func(r membership.Refusal) bool { return !isIts(r) }); len(its) == 1 {
			r.next[keyOfRefusal(its[0].Code, its[0].Subject)] = strings.TrimSuffix(n.Next.Plain(), "; then: sudo suffrage plan")
		}
	}
	return r
}

func readLog(t *testing.T, in membership.Inputs, d membership.Decision) reading {
	t.Helper()
	var log bytes.Buffer
	loop := &control.Loop{Log: slog.New(slog.NewJSONHandler(&log, nil))}
	control.NewMetrics(prometheus.NewRegistry(), loop)
	loop.LogEvents(in, d)

	r := reading{text: log.String(), next: map[string]string{}}
	for line := range bytes.Lines(log.Bytes()) {
		var fields struct {
			Level, Msg, Subject, Next string
			Code                      membership.Code
		}
		if err := json.Unmarshal(line, &fields); err != nil {
			t.Fatal(err)
		}
		if key := keyOfRefusal(fields.Code, fields.Subject); fields.Msg == "refusal" && r.next[key] == "" {
			r.next[key] = fields.Next
		}
		if fields.Level != slog.LevelInfo.String() {
			r.alarms = append(r.alarms, string(line))
		}
	}
	return r
}

func readEvents(in membership.Inputs, d membership.Decision) reading {
	r := reading{next: map[string]string{}}
	for _, e := range new(event.Stream).Take(event.Round{Inputs: in, Decision: d}) {
		r.text += e.Text + "\n"
		for _, refusal := range d.Refusals {
			if next, isIts := strings.CutPrefix(e.Text, refusal.String()+" → "); isIts {
				r.next[keyOfRefusal(refusal.Code, refusal.Subject)] = next
			}
		}
		if e.Warning {
			r.alarms = append(r.alarms, e.Text)
		}
	}
	return r
}

var (
	// forOneReader is what a reader adds, so that a command works where it is read.
	forOneReader = regexp.MustCompile(`sudo |--endpoints \S+ `)
	// drasticCommand matches the commands that can lose a host or data.
	drasticCommand = regexp.MustCompile(`suffrage (remove-dead|host replace) [\w-]+|suffrage cluster reset|etcdctl member remove [\w-]+`)
)

func (r reading) drasticCommands() []string {
	return drasticCommand.FindAllString(forOneReader.ReplaceAllString(r.text, ""), -1)
}

// checkReadersAgree holds each reader against status. It returns what they have read.
func checkReadersAgree(t *testing.T, where string, in membership.Inputs) map[string]reading {
	t.Helper()
	all := readEverywhere(t, in)
	for name, r := range all {
		for key, next := range r.next {
			if want := all[status].next[key]; forOneReader.ReplaceAllString(next, "") != forOneReader.ReplaceAllString(want, "") {
				t.Errorf("%s: the steps for %s differ\n%s: %s\nstatus: %s", where, key, name, next, want)
			}
		}
		for _, command := range r.drasticCommands() {
			if !slices.Contains(all[status].drasticCommands(), command) {
				t.Errorf("%s: only status holds back %q\n%s: %s\nstatus: %s", where, command, name, r.text, all[status].text)
			}
		}
	}
	return all
}

func readRecordedInputs(t *testing.T, path string) membership.Inputs {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	in, err := membership.ReadInputs(data)
	if err != nil {
		t.Fatal(err)
	}
	return in
}

// Refusals are also read after they have lasted two hours, because only then do the Events and most drastic steps appear.
func TestReadersAgreeOnEverySituation(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	compared := map[string]int{}
	check := func(t *testing.T, where string, in membership.Inputs) {
		if hasRefusals := len(checkReadersAgree(t, where, in)[status].next) > 0; !hasRefusals {
			return
		}
		in.HasSignedList = true
		for name, r := range checkReadersAgree(t, where+", two hours later", lasting(in)) {
			compared[name] += len(r.next)
		}
	}

	membership.EachSituation(t, check)
	recorded, _ := filepath.Glob("testdata/inputs/*.inputs.json")
	stored, _ := filepath.Glob("../mesh-tests/formats/testdata/stored/*/data/decisions/*.inputs.json")
	if len(recorded) == 0 || len(stored) == 0 {
		t.Fatal("the recorded inputs have moved")
	}
	for _, path := range slices.Concat(recorded, stored) {
		check(t, path, readRecordedInputs(t, path))
	}

	for name, n := range compared {
		if n == 0 {
			t.Errorf("no next step of %s was compared", name)
		}
	}
}

func TestReadersAgreeOnASilentVoter(t *testing.T) {
	keepTerm := func(_ *membership.Inputs, h *membership.Host, m *membership.Member) {
		h.Reachable, m.RaftTerm = false, 7
	}
	recorded := readRecordedInputs(t, "testdata/inputs/slow-voter.inputs.json")
	withoutList := armed(recorded) // its agents can save the snapshot that a removal needs
	signed := withoutList
	signed.HasSignedList = true
	replaced := signed
	replaced.IsReplaced = true

	for _, tt := range []struct {
		name           string
		in             membership.Inputs
		change         voterChange
		words, drastic string
	}{
		{"its etcd still runs", recorded, keepTerm, "h2's etcd runs", ""},
		{"its removal would be refused", recorded, switchOff, "the removal is not possible now", ""},
		{"it can be removed", withoutList, switchOff, "if it is gone for good", "suffrage remove-dead h2"},
		{"it can be replaced", signed, switchOff, "if it is gone for good", "suffrage host replace h2"},
		{"it may run the cluster that has replaced this one", replaced, switchOff, "docs/5-trouble/recovery.md", ""},
	} {
		for name, r := range checkReadersAgree(t, tt.name, lasting(silence(tt.in, []string{"h2"}, tt.change))) {
			if !strings.Contains(r.text, tt.words) || strings.Join(slices.Compact(r.drasticCommands()), ", ") != tt.drastic {
				t.Errorf("%s: want %q, and the drastic commands %q\n%s: %s", tt.name, tt.words, tt.drastic, name, r.text)
			}
		}
	}
}

// A look reads etcd, the agents and the operation's record at different times. So the reports may be older than the member
// list, and the record may be newer.
func TestNoReaderRaisesAnAlarmDuringASoundSwap(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	for _, swap := range []memtest.SoundSwap{
		{},
		{NameLate: 20 * time.Second, PortLate: 3 * time.Second},
		{K3s: true},
		{K3s: true, NameLate: 25 * time.Second, PortLate: 3 * time.Second},
	} {
		t.Run(fmt.Sprintf("%+v", swap), func(t *testing.T) {
			moments := swap.Watch()
			if ended := moments[len(moments)-1].Operations; len(ended) != 1 || ended[0].Outcome != membership.Completed {
				t.Fatalf("the swap has not completed: %+v", ended)
			}
			isUnnamed := func(m membership.Member) bool { return !m.Started() }
			hasUnnamedVoter := func(in membership.Inputs) bool { return slices.ContainsFunc(in.View.Voters(), isUnnamed) }
			if swap.NameLate > 0 && !slices.ContainsFunc(moments, hasUnnamedVoter) {
				t.Fatal("the new member had its name before its vote")
			}

			for i, in := range moments {
				oldReports, newRecord := in, in
				oldReports.View.Hosts = moments[max(i-2, 0)].View.Hosts
				if later := moments[min(i+2, len(moments)-1)].Open; later != nil {
					newRecord.Open = later
				}

				where := fmt.Sprint("after ", in.Now.Sub(moments[0].Now))
				checkCalm(t, where, in)
				checkCalm(t, where+", with old reports", oldReports)
				checkCalm(t, where+", with a newer record", newRecord)
				if hasUnnamedVoter(in) {
					checkMissedReport(t, where, in)
				}
			}
		})
	}
}

func checkCalm(t *testing.T, where string, in membership.Inputs) {
	t.Helper()
	for name, r := range checkReadersAgree(t, where, in) {
		if found := append(r.alarms, r.drasticCommands()...); len(found) > 0 {
			t.Errorf("%s: %s: %s", where, name, strings.Join(found, "\n"))
		}
	}
}

// If the new voter's agent misses a report, its host may be off. That is worth an alarm, but it is too early to give that host up.
func checkMissedReport(t *testing.T, where string, in membership.Inputs) {
	t.Helper()
	in.View.Hosts = slices.Clone(in.View.Hosts)
	h := &in.View.Hosts[slices.IndexFunc(in.View.Hosts, func(h membership.Host) bool { return h.Name == in.Open.In })]
	h.Reachable, h.Since = false, in.Now
	for name, r := range checkReadersAgree(t, where, in) {
		if found := r.drasticCommands(); len(found) > 0 {
			t.Errorf("%s, with a missed report: %s offers %q", where, name, found)
		}
	}
}
