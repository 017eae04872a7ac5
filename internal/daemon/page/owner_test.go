package page_test

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"suffrage/internal/daemon/page"
	"suffrage/internal/daemon/page/pagetest"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/action"
)

// owner does what is asked for, and keeps it.
type owner struct {
	key   string
	not   error
	err   error
	fails error // of Do
	done  []string
}

func (o *owner) Ask(_ context.Context, q page.Order) (page.Question, error) {
	return page.Question{Lines: []string{q.String() + " does this"}, Digest: o.key, Not: o.not}, o.err
}

func (o *owner) Do(_ context.Context, c page.Confirmation) (page.Result, error) {
	if err := errors.Join(o.err, o.not); err != nil {
		return page.Result{}, err
	}
	if c.Digest != o.key {
		return page.Result{}, action.ErrPlanChanged
	}
	o.done = append(o.done, c.Order.String()+"|"+c.By.String()+"|"+c.Reason)
	if o.fails != nil {
		return page.Result{}, o.fails
	}
	return page.Result{Text: "it is " + c.Order.Verb}, nil
}

func (o *owner) Recall(context.Context, page.Confirmation) (page.Result, error) {
	return page.Result{}, o.err
}

func writing(o *owner) http.Handler {
	return page.New(page.Options{Source: &pagetest.Source{}, History: &page.History{}, Host: "h1", Owner: o, Log: slog.New(slog.NewTextHandler(io.Discard, nil))})
}

func TestTheTopOffersPauseAndUndo(t *testing.T) {
	source := &pagetest.Source{}
	source.Set(pagetest.States["swap"])
	h := page.New(page.Options{Source: source, History: &page.History{}, Host: "h1", Owner: &owner{}, Log: slog.New(slog.DiscardHandler)})
	top, _, _ := strings.Cut(get(h, "GET", "localhost", "/").Body.String(), "Votes and links")
	for _, verb := range []string{"pause", "undo"} {
		if !strings.Contains(top, `href="/owner?verb=`+verb+`"`) {
			t.Errorf("no link to %s in\n%s", verb, top)
		}
		shownFor(t, h, "verb="+verb)
	}
}

var sealed = regexp.MustCompile(`name="seal" value="([^"]+)"`)

// shownFor is the form that is shown for an order, filled in.
func shownFor(t *testing.T, h http.Handler, query string) url.Values {
	t.Helper()
	w := get(h, "GET", "localhost", "/owner?"+query)
	m := sealed.FindStringSubmatch(w.Body.String())
	if w.Code != 200 || m == nil || !strings.Contains(w.Body.String(), " does this") {
		t.Fatalf("%s: %d\n%s", query, w.Code, w.Body)
	}
	v, err := url.ParseQuery(query)
	if err != nil {
		t.Fatal(err)
	}
	v.Set("seal", m[1])
	v.Set("by", "anna")
	v.Set("reason", "why not")
	return v
}

func send(h http.Handler, v url.Values, change func(*http.Request)) *httptest.ResponseRecorder {
	r := httptest.NewRequest("POST", "http://localhost:7403/owner", strings.NewReader(v.Encode()))
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	r.Header.Set("Origin", "http://localhost:7403")
	r.Header.Set("Sec-Fetch-Site", "same-origin")
	if change != nil {
		change(r)
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w
}

// Without the setting there is nothing that could be said.
func TestReadOnly(t *testing.T) {
	h, _ := handler(pagetest.Fleet{})
	if w := get(h, "GET", "localhost", "/owner?verb=pin&host=h3"); w.Code != 404 {
		t.Errorf("GET /owner: %d", w.Code)
	}
	if w := send(h, url.Values{"verb": {"pin"}}, nil); w.Code != 405 {
		t.Errorf("POST /owner: %d", w.Code)
	}
	for _, path := range []string{"/", "/hosts/h3"} {
		w := get(h, "GET", "localhost", path)
		if strings.Contains(w.Body.String(), "/owner") || !strings.Contains(w.Header().Get("Content-Security-Policy"), "form-action 'none'") {
			t.Errorf("%s leads to what does not exist", path)
		}
	}
}

// What comes with a question is not read to its end: a form of parts would go to memory
// and disk.
func TestBodyOfAQuestion(t *testing.T) {
	const part = "--x\r\nContent-Disposition: form-data; name=\"f\"; filename=\"f\"\r\n\r\n"
	body := strings.NewReader(part + strings.Repeat("a", 1<<20) + "\r\n--x--\r\n")
	r := httptest.NewRequest("GET", "http://localhost:7403/owner?verb=pin&host=h3", body)
	r.Header.Set("Content-Type", "multipart/form-data; boundary=x")
	w := httptest.NewRecorder()
	writing(&owner{key: "a"}).ServeHTTP(w, r)
	if read := body.Size() - int64(body.Len()); w.Code != 200 || read > 64<<10 {
		t.Errorf("%d, %d bytes were read", w.Code, read)
	}
}

func TestOwnersWord(t *testing.T) {
	o := &owner{key: "a"}
	h := writing(o)
	v := shownFor(t, h, "verb=swap&host=h3&in=h4")
	w := send(h, v, nil)
	if w.Code != 200 || !strings.Contains(w.Body.String(), "it is swap") {
		t.Errorf("%d\n%s", w.Code, w.Body)
	}
	if want := "swap h3 h4|anna, through the page on h1 from 192.0.2.1:1234|why not"; len(o.done) != 1 || o.done[0] != want {
		t.Errorf("%q, want %q", o.done, want)
	}
}

func TestRefusesWhatWasNotShown(t *testing.T) {
	o := &owner{key: "a"}
	h := writing(o)
	with := func(key, value string) func(url.Values) { return func(v url.Values) { v.Set(key, value) } }
	header := func(key, value string) func(*http.Request) { return func(r *http.Request) { r.Header.Set(key, value) } }
	for _, c := range []struct {
		name   string
		form   func(url.Values)
		change func(*http.Request)
		code   int
	}{
		{"another site's form", nil, header("Sec-Fetch-Site", "cross-site"), 403},
		{"another port's of the same site", nil, header("Sec-Fetch-Site", "same-site"), 403},
		{"another origin, in a browser that says no more", nil, func(r *http.Request) {
			r.Header.Del("Sec-Fetch-Site")
			r.Header.Set("Origin", "https://evil.example")
		}, 403},
		{"a browser that says nothing, and no seal", with("seal", ""), func(r *http.Request) {
			r.Header.Del("Sec-Fetch-Site")
			r.Header.Del("Origin")
		}, 409},
		{"a name that leads here", nil, func(r *http.Request) { r.Host = "evil.example"; r.Header.Set("Origin", "http://evil.example") }, 421},
		{"a seal of another order", with("host", "h2"), nil, 409},
		{"a seal of another process", with("seal", shownFor(t, writing(&owner{key: "a"}), "verb=pin&host=h3").Get("seal")), nil, 409},
		{"a seal that is none", with("seal", "99999999999.x"), nil, 409},
		{"nobody says it", with("by", ""), nil, 400},
		{"a name without end", with("by", strings.Repeat("a", 101)), nil, 400},
		{"a name of two lines", with("by", "two\nlines"), nil, 400},
		{"a reason of two lines", with("reason", "two\nlines"), nil, 400},
		{"a verb that nobody has", with("verb", "reset"), nil, 400},
		{"a form without end", with("reason", strings.Repeat("a", 1<<20)), nil, 400},
		{"another method", nil, func(r *http.Request) { r.Method = "PUT" }, 405},
	} {
		v := shownFor(t, h, "verb=pin&host=h3")
		if c.form != nil {
			c.form(v)
		}
		if w := send(h, v, c.change); w.Code != c.code || len(o.done) > 0 {
			t.Errorf("%s: %d, want %d; done: %q", c.name, w.Code, c.code, o.done)
		}
	}

	// What would be done changes between the question and the answer.
	v := shownFor(t, h, "verb=pin&host=h3")
	o.key = "b"
	w := send(h, v, nil)
	if w.Code != 409 || len(o.done) > 0 || !strings.Contains(w.Body.String(), "not the one that you confirmed") {
		t.Errorf("%d, %q", w.Code, o.done)
	}
	v.Set("seal", sealed.FindStringSubmatch(w.Body.String())[1])
	if w := send(h, v, nil); w.Code != 200 || len(o.done) != 1 {
		t.Errorf("once it was seen: %d, %q", w.Code, o.done)
	}

	// What it would do is shown although it cannot be done now, without a form.
	o.not, o.done = errors.New("the mode is dry-run"), nil
	w = get(h, "GET", "localhost", "/owner?verb=pin&host=h3")
	if body := w.Body.String(); w.Code != 200 || sealed.MatchString(body) || strings.Contains(body, "<form") || !strings.Contains(body, "pin h3 does this") || !strings.Contains(body, "the mode is dry-run") {
		t.Errorf("what cannot be done: %d\n%s", w.Code, body)
	}
	if w := send(h, v, nil); w.Code != 409 || len(o.done) > 0 || !strings.Contains(w.Body.String(), "the mode is dry-run") {
		t.Errorf("what cannot be done is done: %d, %q", w.Code, o.done)
	}

	// Why nothing would be done is said, without a form.
	o.err = errors.New("refused: " + pagetest.Hostile)
	w = get(h, "GET", "localhost", "/owner?verb=pin&host=h3")
	if w.Code != 409 || sealed.MatchString(w.Body.String()) {
		t.Errorf("a refusal: %d", w.Code)
	}
	inert(t, "a refusal", w)
}

func TestStatusTellsAnOutageFromARefusal(t *testing.T) {
	f := &fleet.Client{Settings: settings.Default()}
	f.Settings.Etcd.Endpoints = []string{"https://127.0.0.1:2379"} // only named in the messages
	for _, c := range []struct {
		cause          error
		preview, write int
	}{
		{context.DeadlineExceeded, 503, 504},
		{rpctypes.ErrNoLeader, 503, 504},
		{rpctypes.ErrGRPCTimeout, 503, 504},
		{rpctypes.ErrNoSpace, 409, 409},
		{errors.New("refused"), 409, 409},
	} {
		o := &owner{key: "a", fails: f.ExplainWrite(c.cause)}
		h := writing(o)
		form := shownFor(t, h, "verb=pin&host=h3")
		if w := send(h, form, nil); w.Code != c.write || strings.Contains(w.Body.String(), "it may have been made") != (c.write == 504) {
			t.Errorf("%v in the write: status %d, want %d\n%s", c.cause, w.Code, c.write, w.Body)
		}
		o.err = f.Explain(c.cause)
		if w := get(h, "GET", "localhost", "/owner?verb=pin&host=h3"); w.Code != c.preview {
			t.Errorf("%v in the preview: status %d, want %d", c.cause, w.Code, c.preview)
		}
		if w := send(h, form, nil); w.Code != c.preview {
			t.Errorf("%v before the write: status %d, want %d", c.cause, w.Code, c.preview)
		}
	}
}
