package daemon

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"suffrage/internal/daemon/page"
	"suffrage/internal/daemon/page/pagetest"
	"suffrage/membership/etcd"
)

// openForm returns the filled-in form of a preview.
func (a *apiFleet) openForm(h http.Handler, query, by string) url.Values {
	a.t.Helper()
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "http://localhost/owner?"+query, nil))
	seal := regexp.MustCompile(`name="seal" value="([^"]+)"`).FindStringSubmatch(w.Body.String())
	if seal == nil {
		a.t.Fatalf("%s has no form: %s", query, w.Body)
	}
	form, err := url.ParseQuery(query + "&seal=" + seal[1] + "&by=" + by + "&reason=new%C2%A0rack")
	a.must(err)
	return form
}

func (a *apiFleet) submit(h http.Handler, form url.Values, status int, says string) {
	a.t.Helper()
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "http://localhost/owner", strings.NewReader(form.Encode()))
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	if h.ServeHTTP(w, r); w.Code != status || !strings.Contains(w.Body.String(), says) {
		a.t.Errorf("%v: got %d, want %d and %q: %s", form, w.Code, status, says, w.Body)
	}
}

func TestFormsActOnce(t *testing.T) {
	a := newAPIFleet(t)
	h := page.New(a.options)
	var sent []url.Values
	for _, query := range []string{
		"verb=resume", "verb=pause", "verb=pin&host=h1", "verb=unpin&host=h1", "verb=ineligible&host=h5", "verb=eligible&host=h5",
		"verb=swap&host=h3&in=h4",
	} {
		form, colleague := a.openForm(h, query, "anna%C2%A0k"), a.openForm(h, query, "ben")
		a.submit(h, form, 200, ": "+form.Get("verb"))
		a.submit(h, colleague, 409, "after your plan came")
		sent = append(sent, form)
	}
	request, err := etcd.LoadRequest(t.Context(), a.client.KV)
	a.must(err)
	a.must(etcd.ClearRequest(t.Context(), a.client.KV, nil, *request, nil))

	restarted := page.New(a.options)
	for _, form := range sent {
		a.submit(h, form, 200, " earlier: "+form.Get("verb"))
		a.submit(restarted, form, 200, " earlier: "+form.Get("verb"))
	}
	a.submit(restarted, a.openForm(h, "verb=resume", "anna"), 409, "the controller has restarted")
	a.expectEntries(len(sent))
}

func TestFormRepeatsAnUnknownOutcome(t *testing.T) {
	a := newAPIFleet(t)
	h := page.New(a.options)
	form := a.openForm(h, "verb=pause", "anna")
	a.client.KV.KV = pagetest.LossyKV{KV: a.client.KV.KV}
	a.submit(h, form, 504, "it may have been made")
	a.submit(h, form, 200, "Done earlier: pause")
	a.expectEntries(1)
}
