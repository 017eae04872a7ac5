package page

import (
	"bytes"
	"context"
	"embed"
	"encoding/json"
	"errors"
	"html/template"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"time"

	"golang.org/x/sync/semaphore"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
	"suffrage/internal/fleet"
	"suffrage/internal/rules/diagnosis"
	"suffrage/internal/show/view"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

// Options are what a page is made of.
type Options struct {
	Source  Source
	History *History
	// Host is the one whose controller serves.
	Host string
	// Owner carries out what is said through the page; nil: it changes nothing.
	Owner Owner
	// API turns on the routes for programs. They use the Owner too.
	API bool
	// Requests reads the newest entries of the history; nil: none are shown.
	Requests func(ctx context.Context, limit int) ([]etcd.HistoryEntry, error)
	// Report is of this host's timeline.
	Report Reporter
	Log    *slog.Logger
}

type server struct {
	Options
	pages *template.Template
	seal  seal
	// reading admits one report at a time, because that of a large fleet takes seconds.
	reading *semaphore.Weighted
}

//go:embed html/*.html
var pages embed.FS

//go:embed static
var static embed.FS

var words = template.FuncMap{
	"ago":              ago,
	"seconds":          func(s float64) string { return text.Age(time.Duration(s * float64(time.Second))) },
	"sentence":         sentence,
	"capitalize":       capitalize,
	"tone":             tone,
	"pause":            diagnosis.DescribePause,
	"warnings":         view.ShareWarnings,
	"refusals":         diagnosis.ShareRefusals,
	"waitingSwaps":     view.WaitingSwaps,
	"glyph":            glyph,
	"step":             view.StepName,
	"lasting":          lasting,
	"stood":            stood,
	"band":             band,
	"figure":           func(f fitness.Figure, unit string) string { return f.Text(unit) },
	"known":            figure,
	"stored":           membership.StoredAdvice,
	"command":          advice.Sudo,
	"signals":          fitness.Signals,
	"path":             url.PathEscape,
	"stamp":            func(t time.Time) string { return t.UTC().Format(time.RFC3339) },
	"clock":            func(t time.Time) string { return text.Timestamp(t.UTC()) },
	"micro":            time.UnixMicro,
	"size":             text.Size,
	"chart":            chartOf,
	"picture":          pictureOf,
	"timeline":         timelineOf,
	"worst":            view.WorstChange,
	"gain":             view.Gain,
	"writeChange":      view.WriteChange,
	"writeTrend":       view.WriteTrend,
	"writeVerdict":     view.WriteVerdict,
	"writeTimesSource": func() string { return view.WriteTimesSource },
	"outcome":          view.Outcome,
	"whole":            func() int { return fitness.Whole },
	"keptRequests":     func() int { return etcd.MaxLogEntries },
	"kind":             kind,
	"list":             func(v ...any) []any { return v },
	"add":              func(a, b float64) float64 { return a + b },
}

// New makes the handler of the page.
func New(o Options) http.Handler {
	s := &server{Options: o, seal: newSeal(), reading: semaphore.NewWeighted(1)}
	s.pages = template.Must(template.New("").Funcs(words).ParseFS(pages, "html/*.html"))
	mux := http.NewServeMux()
	mux.Handle("GET /static/", http.FileServerFS(static))
	mux.HandleFunc("GET /favicon.ico", func(w http.ResponseWriter, r *http.Request) { // of errors, which are no pages
		http.ServeFileFS(w, r, static, "static/icon.svg")
	})
	mux.HandleFunc("GET /{$}", s.fleet("fleet"))
	mux.HandleFunc("GET /operations", s.fleet("operations"))
	mux.HandleFunc("GET /operations/{id}", s.operation)
	mux.HandleFunc("GET /events", s.serveEvents)
	mux.HandleFunc("GET /history", s.serveHistory)
	mux.HandleFunc("GET /hosts/{host}", s.host)
	mux.HandleFunc("GET /report/{period}", s.report)
	mux.HandleFunc("GET /v1/fleet", s.fleetJSON)
	mux.HandleFunc("GET /v1/hosts/{host}", s.hostJSON)
	if o.Owner != nil {
		mux.HandleFunc("GET /owner", waitingForEtcd(s.ask))
		// Another site's page must not send the form; the seal is for browsers that do not
		// say where a request comes from.
		mux.Handle("POST /owner", http.NewCrossOriginProtection().Handler(waitingForEtcd(s.do)))
	}
	s.routeAPI(mux)
	return guarded(o.Host, o.Owner != nil, mux)
}

// shown is what a template gets.
type shown struct {
	Model
	Page  string
	Title string
	// One host, one operation, or why there is nothing, where the page is of that.
	One   *HostModel
	Op    *membership.Operation
	Ask   *asking
	Error string
	// Requests are shown with the events.
	Requests requestList
	// Dropped is a recent request that has started nothing, or nil.
	Dropped *droppedRequest
	// Writes: what the owner says is taken.
	Writes bool
}

// Now is when this was served.
func (s shown) Now() time.Time { return s.now }

// Row is the host of this page, as the table of hosts has it.
func (s shown) Row() Host {
	return s.Hosts[slices.IndexFunc(s.Hosts, func(h Host) bool { return h.Name == s.One.Host.Name })]
}

// OwnItems are the parts of the answer that are about the host of this page.
func (s shown) OwnItems() []diagnosis.Item {
	return slices.DeleteFunc(slices.Clone(s.answer.Items), func(i diagnosis.Item) bool { return !slices.Contains(i.Hosts, s.One.Host.Name) })
}

// IsStill reports whether the page stays as it was loaded.
func (s shown) IsStill() bool { return s.Page == "ask" || s.Page == "history" }

// Current reports whether it is this page.
func (s shown) Current(page string) bool { return s.Page == page }

func (s *server) look(w http.ResponseWriter, r *http.Request) (fleet.State, Model, bool) {
	l, err := s.Source.Look(r.Context())
	if err != nil {
		s.render(w, http.StatusServiceUnavailable, shown{Model: Model{Host: s.Host, now: time.Now()}, Page: "error", Title: "no look", Error: err.Error()})
		return l, Model{}, false
	}
	return l, Of(l, s.Host, s.History.Seen(), time.Now()), true
}

func (s *server) fleet(page string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if state, m, ok := s.look(w, r); ok {
			dropped := findDropped(s.readRecentRequests(r.Context(), state).Entries, m)
			s.render(w, http.StatusOK, shown{Model: m, Page: page, Title: page, Dropped: dropped})
		}
	}
}

func (s *server) host(w http.ResponseWriter, r *http.Request) {
	l, m, ok := s.look(w, r)
	if !ok {
		return
	}
	one, err := HostOf(l, r.PathValue("host"), m.now)
	if err != nil {
		s.render(w, http.StatusNotFound, shown{Model: m, Page: "error", Title: "no such host", Error: "The host list has no host of that name."})
		return
	}
	s.render(w, http.StatusOK, shown{Model: m, Page: "host", Title: one.Host.Name, One: &one})
}

func (s *server) operation(w http.ResponseWriter, r *http.Request) {
	_, m, ok := s.look(w, r)
	if !ok {
		return
	}
	for _, op := range m.Operations {
		if op.ID == r.PathValue("id") {
			s.render(w, http.StatusOK, shown{Model: m, Page: "operation", Title: op.Title(), Op: &op})
			return
		}
	}
	s.render(w, http.StatusNotFound, shown{Model: m, Page: "error", Title: "no such operation", Error: "No operation of that ID is kept."})
}

func (s *server) fleetJSON(w http.ResponseWriter, r *http.Request) {
	l, err := s.Source.Look(r.Context())
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	m := Of(l, s.Host, s.History.Seen(), time.Now())
	ageless := m
	ageless.AgeSeconds = 0
	if !answerNotModified(w, r, ageless) {
		s.writeJSON(w, http.StatusOK, m)
	}
}

func (s *server) hostJSON(w http.ResponseWriter, r *http.Request) {
	l, err := s.Source.Look(r.Context())
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	m, err := HostOf(l, r.PathValue("host"), time.Now())
	if errors.Is(err, errNoHost) {
		http.Error(w, err.Error(), http.StatusNotFound)
		return
	}
	ageless := m
	ageless.AgeSeconds = 0
	if !answerNotModified(w, r, ageless) {
		s.writeJSON(w, http.StatusOK, m)
	}
}

func (s *server) writeJSON(w http.ResponseWriter, status int, v any) {
	b, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		s.Log.Error("the page's JSON could not be made", "err", err)
		http.Error(w, "page: "+err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_, _ = w.Write(append(b, '\n')) // a reader that went away is its own loss
}

// render makes the whole answer before the first byte of it: half a page is none.
func (s *server) render(w http.ResponseWriter, code int, v shown) {
	var b bytes.Buffer
	v.Writes = s.Owner != nil
	if err := s.pages.ExecuteTemplate(&b, "page", v); err != nil {
		s.Log.Error("the page could not be made", "err", err)
		http.Error(w, "page: "+err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(code)
	_, _ = io.WriteString(w, text.Lines(b.String()))
}

// kind says who lifts a refusal.
func kind(k membership.RefusalKind) string {
	switch k {
	case membership.Owner:
		return "waits for you"
	case membership.Hold:
		return "lifts by itself"
	}
	return "refused"
}
