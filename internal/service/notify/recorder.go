package notify

import (
	"errors"
	"io"
	"net/http"
	"strings"

	"github.com/nicholas-fedor/shoutrrr/pkg/types"
)

// recorder notes the requests that one service builds for one message, and sends none.
type recorder struct{ requests []request }

func (r *recorder) RoundTrip(req *http.Request) (*http.Response, error) {
	var body []byte
	if req.Body != nil {
		var err error
		body, err = io.ReadAll(req.Body)
		if err = errors.Join(err, req.Body.Close()); err != nil {
			return nil, err
		}
	}
	r.requests = append(r.requests, request{method: req.Method, url: req.URL.String(), header: req.Header.Clone(), body: body})
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader("{}"))}, nil
}

// record returns the requests that a service would make for a message.
func record(name string, service types.Service, m Message) ([]request, error) {
	setter, ok := service.(types.HTTPClientSetter)
	if !ok {
		return nil, errors.New("the library for this service accepts no HTTP client")
	}
	r := new(recorder)
	setter.SetHTTPClient(&http.Client{Transport: r})
	if err := service.Send(format(name, m)); len(r.requests) == 0 { // later errors are about the recorder's answer
		return nil, err
	}
	return r.requests, nil
}
