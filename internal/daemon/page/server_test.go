package page_test

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/html"

	"suffrage/internal/base/text"
	"suffrage/internal/daemon/page"
	"suffrage/internal/daemon/page/pagetest"
	"suffrage/internal/rules/address"
	"suffrage/internal/show/report"
	"suffrage/membership"
)

func handler(f pagetest.Fleet) (http.Handler, *pagetest.Source) {
	s := &pagetest.Source{}
	s.Set(f)
	return page.New(page.Options{Source: s, History: &page.History{}, Host: "h1", Report: reported, Log: slog.New(slog.NewTextHandler(io.Discard, nil))}), s
}

// reported is of a day in which nothing was recorded; for a week there is no timeline.
func reported(_ context.Context, length time.Duration) (report.Report, error) {
	if length > 24*time.Hour {
		return report.Report{}, errors.New("no timeline <here>")
	}
	to := time.Date(2026, 2, 26, 0, 0, 0, 0, time.UTC)
	return report.New(to.Add(-length), to).Report(), nil
}

func get(h http.Handler, method, host, path string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(method, "http://127.0.0.1:7403"+path, nil)
	r.Host = host
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w
}

func TestAnswers(t *testing.T) {
	h, _ := handler(pagetest.Fleet{Slow: "h3"})
	for _, c := range []struct {
		method, host, path string
		code               int
		says               string
	}{
		{"GET", "127.0.0.1:7403", "/", 200, "Suffrage would move h3&#39;s vote to h4"},
		{"HEAD", "127.0.0.1:7403", "/", 200, ""},
		{"GET", "localhost:9000", "/", 200, ""},         // through ssh -L, at another port
		{"GET", "[::1]:7403", "/operations", 200, ""},   // brackets
		{"GET", "100.64.0.1", "/events", 200, ""},       // the mesh address
		{"GET", "H1:7403", "/hosts/h3", 200, "unfit"},   // its own name
		{"GET", "evil.example:7403", "/", 421, ""},      // DNS rebinding
		{"GET", "127.0.0.1.evil.example", "/", 421, ""}, // looks like an address
		{"GET", "localhost.evil.example", "/v1/fleet", 421, ""},
		{"GET", "", "/", 421, ""},
		{"GET", "127.0.0.1:7403", "/hosts/nobody", 404, "The host list has no host of that name"},
		{"GET", "127.0.0.1:7403", "/operations/none", 404, "No operation of that ID"},
		{"GET", "127.0.0.1:7403", "/operations/20260225t000000-1", 200, "h4 was fit and is not any more"},
		{"GET", "127.0.0.1:7403", "/report/day", 200, `<a href="/report/week">Last week</a>`},
		{"GET", "127.0.0.1:7403", "/report/week", 404, "no timeline &lt;here&gt;"},
		{"GET", "127.0.0.1:7403", "/report/year", 404, "There are reports on"},
		{"GET", "127.0.0.1:7403", "/nothing", 404, ""},
		{"GET", "127.0.0.1:7403", "/v1/hosts/nobody", 404, ""},
		{"GET", "127.0.0.1:7403", "/static/page.js", 200, "use strict"},
		{"GET", "127.0.0.1:7403", "/static/page.css", 200, "prefers-color-scheme"},
		{"GET", "127.0.0.1:7403", "/favicon.ico", 200, "<svg"},
		{"GET", "127.0.0.1:7403", "/html/page.html", 404, ""},
		{"POST", "127.0.0.1:7403", "/", 405, "only GET, HEAD"},
		{"PUT", "127.0.0.1:7403", "/v1/fleet", 405, ""},
		{"DELETE", "127.0.0.1:7403", "/hosts/h3", 405, ""},
		{"OPTIONS", "127.0.0.1:7403", "/", 405, ""},
	} {
		w := get(h, c.method, c.host, c.path)
		if w.Code != c.code || !strings.Contains(w.Body.String(), c.says) {
			t.Errorf("%s %s at %q: %d, want %d with %q:\n%.300s", c.method, c.path, c.host, w.Code, c.code, c.says, w.Body)
		}
		for name, want := range map[string]string{"X-Content-Type-Options": "nosniff", "X-Frame-Options": "DENY", "Referrer-Policy": "same-origin", "Cache-Control": "no-store",
			"Cross-Origin-Opener-Policy": "same-origin", "Cross-Origin-Resource-Policy": "same-origin"} {
			if got := w.Header().Get(name); got != want {
				t.Errorf("%s %s: %s: %q, want %q", c.method, c.path, name, got, want)
			}
		}
		if p := w.Header().Get("Content-Security-Policy"); !strings.HasPrefix(p, "default-src 'none';") || strings.Contains(p, "unsafe") || strings.Contains(p, "*") {
			t.Errorf("%s %s: the policy is %q", c.method, c.path, p)
		}
	}
}

// A voter that does not answer is named where one looks first.
func TestSilentVoter(t *testing.T) {
	h, _ := handler(pagetest.Fleet{Down: "h3"})
	body := get(h, "GET", "localhost", "/").Body.String()
	for _, want := range []string{
		"2 of 3 voters answer, and losing one stops all writes", "h3 does not answer (for 30 d): no answer within 2s",
		"its etcd does not answer", "<code>sudo suffrage remove-dead h3 --any-mode</code>",
	} {
		if !strings.Contains(body, want) {
			t.Errorf("%q is not there:\n%s", want, body)
		}
	}
}

func TestDownOnPurpose(t *testing.T) {
	h, _ := handler(pagetest.Fleet{Down: "h3", Silent: "h3", OnPurpose: "h3"})
	body := get(h, "GET", "localhost", "/").Body.String()
	for _, want := range []string{"h3 is in maintenance for", "<code>sudo suffrage host up h3</code>", "</span> in maintenance</span></td>"} {
		if !strings.Contains(body, want) {
			t.Errorf("%q is not there:\n%s", want, body)
		}
	}
	if strings.Contains(body, "agent on h3 does not answer") {
		t.Error("it complains about a host that is in maintenance")
	}
}

func TestSharedAddress(t *testing.T) {
	ip := []netip.Addr{netip.MustParseAddr("192.168.50.10")}
	for want, a := range map[string]*address.Shown{
		`id="address">virtual IP 192.168.50.10: on h2, taken `: {IP: ip, Host: "h2", Since: time.Now()},
		`<p>No host has the virtual IP 192.168.50.10.</p>`:     {IP: ip},
	} {
		h, _ := handler(pagetest.Fleet{Address: a})
		if body := get(h, "GET", "localhost", "/").Body.String(); !strings.Contains(body, want) {
			t.Errorf("%q is not there:\n%s", want, body)
		}
	}
}

func TestPlacement(t *testing.T) {
	laptops, disks := pagetest.Fleet{Hosts: 6, Laptops: 0.08}, pagetest.Fleet{SlowDisks: true}
	for _, c := range []struct {
		fleet      pagetest.Fleet
		path, text string
		times      int
	}{
		{laptops, "/", "the votes of h1 and h2 go to h5 and h6", 1},
		{laptops, "/", "all that takes about", 1},
		{laptops, "/hosts/h1", ">288 of 288<", 5},
		{laptops, "/hosts/h1", "Absences (1)", 1},
		{pagetest.Fleet{}, "/hosts/h1", "has recorded no window", 1},
		{pagetest.Fleet{Hosts: 6, Laptops: 0.01}, "/", "suffrage mode dry-run --placement best", 1},
		{disks, "/", "<p>All hosts have a slow disk, so no move would help", 1},
		{disks, "/", "Nothing needs doing", 0},
		{disks, "/", "are slow. They take up to", 1},
	} {
		h, _ := handler(c.fleet)
		if n := strings.Count(get(h, "GET", "localhost", c.path).Body.String(), c.text); n != c.times {
			t.Errorf("%s has %q %d times, want %d", c.path, c.text, n, c.times)
		}
	}
}

func TestSteppedDown(t *testing.T) {
	h, _ := handler(pagetest.Fleet{Stepped: "h3"})
	for path, want := range map[string]string{"/": "<td data-label=\"Role\">voter, etcd-only", "/hosts/h3": "<p class=\"lead\">voter, etcd-only,", "/v1/fleet": `"grade":"etcd-only"`} {
		if body := get(h, "GET", "localhost", path).Body.String(); strings.Count(strings.ReplaceAll(body, `": "`, `":"`), want) != 1 {
			t.Errorf("%s: not once %q:\n%s", path, want, body)
		}
	}
}

// What the fleet says is text wherever it stands.
func TestHostileText(t *testing.T) {
	h, s := handler(pagetest.Fleet{Reason: pagetest.Hostile, Zone: pagetest.Hostile, Error: pagetest.Hostile})
	for _, path := range []string{"/", "/hosts/h1", "/events"} {
		inert(t, path, get(h, "GET", "localhost", path))
	}
	s.Set(pagetest.Fleet{Reason: pagetest.Hostile, Rename: pagetest.Hostile})
	for _, path := range []string{"/", "/hosts/" + url.PathEscape(pagetest.Hostile), "/hosts/h2"} {
		inert(t, path, get(h, "GET", "localhost", path))
	}
	s.Set(pagetest.Fleet{Reason: "a\u202eb\x1b[2J", Zone: "a\u202eb\x1b[2J"})
	for _, path := range []string{"/", "/hosts/h1"} {
		if body := get(h, "GET", "localhost", path).Body.String(); body != text.Lines(body) || !strings.Contains(body, "a b [2J") {
			t.Errorf("%s has control characters or direction marks, or not the text", path)
		}
	}
	s.Fail(errors.New(pagetest.Hostile))
	w := get(h, "GET", "localhost", "/")
	if w.Code != http.StatusServiceUnavailable {
		t.Errorf("a look that failed: %d", w.Code)
	}
	inert(t, "a look that failed", w)
}

// inert wants only elements and attributes that the templates have.
func inert(t *testing.T, what string, w *httptest.ResponseRecorder) {
	t.Helper()
	body := w.Body.String()
	if !strings.Contains(html.UnescapeString(body), pagetest.Hostile) {
		t.Errorf("%s does not show the text at all", what)
	}
	z := html.NewTokenizer(strings.NewReader(body))
	for tt := z.Next(); tt != html.ErrorToken; tt = z.Next() {
		tok := z.Token()
		if tok.Type != html.StartTagToken && tok.Type != html.SelfClosingTagToken {
			continue
		}
		if tok.Data == "img" || tok.Data == "iframe" || tok.Data == "style" {
			t.Errorf("%s has an element %v", what, tok)
		}
		for _, a := range tok.Attr {
			switch {
			case strings.HasPrefix(a.Key, "on"), a.Key == "style":
				t.Errorf("%s has an attribute %s on %s", what, a.Key, tok.Data)
			case (a.Key == "href" || a.Key == "src") && !strings.HasPrefix(a.Val, "/") && a.Val != "#main":
				t.Errorf("%s leads to %q", what, a.Val)
			case a.Key == "src" && a.Val != "/static/page.js":
				t.Errorf("%s loads %q", what, a.Val)
			}
		}
	}
}

// The same value is the page and the JSON, and the JSON can be read again.
func TestJSON(t *testing.T) {
	h, s := handler(pagetest.Fleet{Slow: "h3", Open: true})
	var m page.Model
	w := get(h, "GET", "localhost", "/v1/fleet")
	if err := json.Unmarshal(w.Body.Bytes(), &m); err != nil || w.Header().Get("Content-Type") != "application/json" {
		t.Fatal(err, w.Header())
	}
	if m.Version != page.ModelVersion || len(m.Hosts) != 5 || len(m.Links) != 9 || m.Quorum.State != membership.ServiceSafe || m.Operations[0].Ended.IsZero() == false || m.Hosts[1].Role != "leader" {
		t.Errorf("%+v", m)
	}
	var one page.HostModel
	if err := json.Unmarshal(get(h, "GET", "localhost", "/v1/hosts/h3").Body.Bytes(), &one); err != nil || len(one.Windows) != 12 || len(one.Windows[0].Samples) != 100 {
		t.Errorf("%v, %d windows", err, len(one.Windows))
	}
	s.Late(time.Hour)
	w = get(h, "GET", "localhost", "/v1/fleet")
	if err := json.Unmarshal(w.Body.Bytes(), &m); err != nil || m.AgeSeconds < 3600 {
		t.Errorf("an old look is %v s old, %v", m.AgeSeconds, err)
	}
	if null := regexp.MustCompile(`"(hosts|links|operations|events|windows|samples|worst)": null`).FindString(w.Body.String()); null != "" {
		t.Errorf("a list is null: %s", null)
	}
}
