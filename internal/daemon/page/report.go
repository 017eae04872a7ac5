package page

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/http"
	"strings"
	"time"

	"suffrage/internal/show/report"
)

// Reporter gives the report on a time that ends now. It stops when the context ends.
type Reporter func(ctx context.Context, length time.Duration) (report.Report, error)

// periods are the reports that the page offers. A longer one takes seconds to read, which
// would slow down the rounds of this process.
var periods = []struct {
	name, text string
	length     time.Duration
}{
	{"day", "Last day", 24 * time.Hour},
	{"week", "Last week", 7 * 24 * time.Hour},
}

// report shows what happened in a day or a week.
func (s *server) report(w http.ResponseWriter, r *http.Request) {
	links := []report.Link{{Text: "Fleet", To: "/"}}
	length := time.Duration(0)
	for _, p := range periods {
		links = append(links, report.Link{Text: p.text, To: "/report/" + p.name})
		if p.name == r.PathValue("period") {
			length = p.length
		}
	}
	fail := func(code int, title, why string) {
		s.render(w, code, shown{Model: Model{Host: s.Host, now: time.Now()}, Page: "error", Title: title, Error: why})
	}
	if length == 0 {
		fail(http.StatusNotFound, "no such report", "There are reports on the last day and on the last week.")
		return
	}
	if s.reading.Acquire(r.Context(), 1) != nil { // the client has gone
		return
	}
	told, err := s.Report(r.Context(), length)
	s.reading.Release(1)
	if err != nil {
		fail(http.StatusNotFound, "no report", err.Error())
		return
	}
	var b bytes.Buffer
	if err := told.HTML(&b, links...); err != nil {
		s.Log.Error("the report could not be made", "err", err)
		http.Error(w, "page: "+err.Error(), http.StatusInternalServerError)
		return
	}
	// Its style stands in the page itself, so that it can be saved as one file.
	w.Header().Set("Content-Security-Policy", fmt.Sprintf("default-src 'none'; style-src '%s'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'", styleHash(b.String())))
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	_, _ = w.Write(b.Bytes())
}

// styleHash names a page's own style for the policy, which allows no other.
func styleHash(html string) string {
	_, style, _ := strings.Cut(html, "<style>")
	style, _, _ = strings.Cut(style, "</style>")
	sum := sha256.Sum256([]byte(style))
	return "sha256-" + base64.StdEncoding.EncodeToString(sum[:])
}
