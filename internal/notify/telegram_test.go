package notify

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
)

// answer stands in for the network. Without a status the connection fails.
type answer struct {
	status int
	body   string
}

func (a answer) RoundTrip(*http.Request) (*http.Response, error) {
	if a.status == 0 {
		return nil, errors.New("connection refused")
	}
	return &http.Response{StatusCode: a.status, Status: http.StatusText(a.status), Body: io.NopCloser(strings.NewReader(a.body))}, nil
}

func TestTelegramFailuresAreErrors(t *testing.T) {
	t.Cleanup(func() { http.DefaultClient.Transport = nil })
	for a, want := range map[answer]string{
		{200, `{"ok": true, "result": {"message_id": 1}}`}:       "",
		{403, `{"ok": false, "description": "bot was blocked"}`}: "bot was blocked",
		{}:                   "connection refused",
		{502, "<html>"}:      "Bad Gateway",
		{200, "<html>"}:      "invalid character",
		{200, `{"other":1}`}: "not from Telegram",
	} {
		http.DefaultClient.Transport = a
		err := send(t, "telegram://1:zq@telegram?chats=2")
		if (err == nil) != (want == "") || err != nil && (!strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "zq")) {
			t.Errorf("%v: got %v, want %q", a, err, want)
		}
	}
}
