package life

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
)

// markByAPI marks a host through the HTTP API. It acts as if the answer was lost, and repeats the call at another
// controller.
func (l *life) markByAPI(a args) {
	first := l.desk()
	second := l.desk(first)
	for _, h := range []*host{first, second} {
		l.need(l.do(h, "sudo suffrage config set --local controller.page.api true"))
		l.need(l.do(h, "sudo suffrage config set --local controller.page.writes true"))
	}
	marked := a.hosts[0].Name()
	call := map[string]string{"action": a.word, "host": marked, "by": "owner"}
	err := within(patience, func() error {
		delete(call, "digest")
		plan, err := l.callAPI(first, "plan", call)
		if err != nil {
			return err
		}
		call["digest"] = plan.Digest
		_, err = l.callAPI(first, "apply", call)
		return err
	})
	l.intent.note("suffrage host "+a.word+" "+marked, err == nil)
	if err != nil {
		l.violate(adviceWorks, "the API does not work as the manual says: %v", err)
		return
	}
	var again apiAnswer
	err = within(patience, func() (err error) {
		again, err = l.callAPI(second, "apply", call)
		return err
	})
	if !again.Repeated {
		l.violate(nothingUnasked, "%s does not recognise a repeated call of the API: %v", second.Name(), err)
	}
}

type apiAnswer struct {
	Digest   string
	Repeated bool
}

// callAPI posts to the API on a host's loopback address.
func (l *life) callAPI(h *host, route string, call map[string]string) (answer apiAnswer, err error) {
	dial := func(ctx context.Context, _, address string) (net.Conn, error) { return h.Dial(ctx, address) }
	client := http.Client{Timeout: maxGap, Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
	body, _ := json.Marshal(call)
	response, err := client.Post("http://127.0.0.1:7403/v1/"+route, "application/json", bytes.NewReader(body))
	if err != nil {
		return answer, err
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	l.transcribe("%s: POST /v1/%s %s\n%s %s", h.Name(), route, body, response.Status, text)
	if response.StatusCode != http.StatusOK {
		return answer, fmt.Errorf("%s on %s: %s: %s", route, h.Name(), response.Status, strings.TrimSpace(string(text)))
	}
	return answer, json.Unmarshal(text, &answer)
}
