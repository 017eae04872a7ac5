package notify

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"suffrage/internal/base/httpclient"
)

// request is one HTTP request to a service.
type request struct {
	method, url string
	header      http.Header
	body        []byte
	skipVerify  bool
}

func postJSON(address string, payload any) request {
	body, _ := json.Marshal(payload) // payloads have only text, numbers and lists
	return request{method: http.MethodPost, url: address, header: http.Header{"Content-Type": {"application/json"}}, body: body}
}

// with adds a header, unless its value is empty.
func (r request) with(header, value string) request {
	if value != "" {
		r.header.Set(header, value)
	}
	return r
}

// maxAnswer bounds what is read of an answer, in bytes.
const maxAnswer = 256 << 10

// send makes the request, and fails unless the answer has the receipt.
func (r request) send(ctx context.Context, taken receipt) (answer, error) {
	req, err := http.NewRequestWithContext(ctx, r.method, r.url, bytes.NewReader(r.body))
	if err != nil {
		return answer{}, err
	}
	req.Header, req.Close = r.header, true
	client := http.Client{CheckRedirect: checkRedirect}
	if r.skipVerify {
		client.Transport = httpclient.NewTransport(httpclient.Options{UseProxy: true, SingleUse: true, TLS: &tls.Config{InsecureSkipVerify: true}})
	}
	res, err := client.Do(req)
	if err != nil {
		return answer{}, err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(io.LimitReader(res.Body, maxAnswer))
	if err != nil {
		return answer{}, fmt.Errorf("read the answer: %w", err)
	}
	a := newAnswer(res.StatusCode, body)
	if err = a.judge(taken); err != nil && len(req.URL.Path) > 1 { // servers quote it, and it may be the token
		err = errors.New(strings.ReplaceAll(err.Error(), req.URL.Path, "[hidden]"))
	}
	return a, err
}

// checkRedirect follows a redirect that keeps the whole request, such as one to HTTPS. After 301, 302 and 303 a
// client sends a GET without the message, and the answer to that proves nothing.
func checkRedirect(next *http.Request, via []*http.Request) error {
	first := via[0]
	resource := func(u *url.URL) string { return strings.TrimSuffix(u.Path, "/") + "?" + u.Query().Encode() }
	switch {
	case len(via) > 3, first.URL.Scheme == "https" && next.URL.Scheme != "https":
	case next.Method == first.Method && resource(next.URL) == resource(first.URL):
		return nil
	case first.URL.Host == "script.google.com" && next.URL.Host == "script.googleusercontent.com":
		return nil // an Apps Script has run, and its output is there
	}
	return http.ErrUseLastResponse
}
