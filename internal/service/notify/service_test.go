package notify

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/mail"
	"net/textproto"
	"strings"
	"testing"
	"testing/synctest"
	"unicode/utf8"

	"suffrage/internal/host/secret"
)

const hostile = "x\r\nBcc: eve\r\n.\r\n@everyone <!channel> <b> [a](b) `c` **d** \x1b[31m \u202e"

func checkHarmless(t *testing.T, s string) {
	t.Helper()
	if strings.ContainsAny(s, "\r@<>[]`*\x1b\u202e") || strings.Contains(s, "\nBcc") || !utf8.ValidString(s) {
		t.Errorf("a service may act on %q", s)
	}
}

var hostileMessage = newMessage("h3 → h4 "+hostile, hostile, "Next: suffrage status")

func send(t *testing.T, url string) error {
	return NewService(secret.New(url)).Send(t.Context(), hostileMessage)
}

func TestHTTPServices(t *testing.T) {
	var title, path, body string
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		data, _ := io.ReadAll(r.Body)
		title, path, body = r.Header.Get("Title"), r.URL.Path, string(data)
		var fields struct{ Title, Message, Text string }
		if json.Unmarshal(data, &fields) == nil {
			title, body = fields.Title, fields.Message+fields.Text
		}
		if strings.HasPrefix(path, "/hooks/") {
			fmt.Fprint(w, "ok")
			return
		}
		fmt.Fprint(w, `{"id":"1"}`)
	}))
	defer server.Close()
	for url, titled := range map[string]bool{
		"ntfy://HOST/topic?scheme=http":           true,
		"generic+http://HOST/topic?template=json": true,
		"generic+http://HOST/topic":               false,
		"mattermost://HOST/topic?disabletls=yes":  false,
	} {
		service := NewService(secret.New(strings.Replace(url, "HOST", server.Listener.Addr().String(), 1)))
		for _, m := range []Message{TestMessage("h1"), hostileMessage} { // nothing of the first may stay
			if err := service.Send(t.Context(), m); err != nil {
				t.Fatalf("%s: %v", url, err)
			}
		}
		if !titled {
			title = body
		}
		if !strings.HasPrefix(title, "Suffrage: h3 to h4") || !strings.HasSuffix(path, "/topic") || !strings.HasSuffix(body, "\nNext: suffrage status") {
			t.Errorf("%s: %s got %q, %q", url, path, title, body)
		}
		checkHarmless(t, title+body)
	}
}

// receiveMail answers one SMTP session. If refusal is set, that is its answer to the recipient.
func receiveMail(t *testing.T, refusal string) (address string, received <-chan string) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	mails := make(chan string, 1)
	go func() {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		c := textproto.NewConn(conn)
		for answer := "220 ready"; c.PrintfLine("%s", answer) == nil; {
			line, err := c.ReadLine()
			switch answer = "250 ok"; {
			case err != nil:
				return
			case strings.HasPrefix(line, "AUTH"):
				answer = "235 ok"
			case strings.HasPrefix(line, "RCPT") && refusal != "":
				answer = refusal
			case line == "QUIT":
				answer = "221 bye"
			case line == "DATA":
				_ = c.PrintfLine("354 go on")
				data, _ := c.ReadDotBytes()
				mails <- string(data)
			}
		}
	}()
	return l.Addr().String(), mails
}

func TestMail(t *testing.T) {
	address, received := receiveMail(t, "")
	if err := send(t, "smtp://anna:pw@"+address+"/?from=fleet@example.test&to=anna@example.test"); err != nil {
		t.Fatal(err)
	}
	m, err := mail.ReadMessage(strings.NewReader(<-received))
	if err != nil {
		t.Fatal(err)
	}
	body, _ := io.ReadAll(m.Body)
	if !strings.HasPrefix(m.Header.Get("Subject"), "Suffrage: h3 to h4") || m.Header.Get("Bcc") != "" || !strings.Contains(string(body), "\nNext: suffrage status") {
		t.Errorf("%v\n%s", m.Header, body)
	}
	checkHarmless(t, m.Header.Get("Subject")+string(body))
}

func TestErrorsHideTheURL(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.Error(w, `{"code":403,"error":"no access to `+r.URL.Path+`"}`, http.StatusForbidden)
	}))
	defer server.Close()
	hangsUp := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer hangsUp.Close()
	mails, _ := receiveMail(t, "550 <zq@example.test> is unknown to zq1")
	for url, want := range map[string]string{
		"generic+" + server.URL + "/zq":                                          "403",
		"generic+" + hangsUp.URL + "/zq?token=zq":                                "EOF",
		"ntfy://" + server.Listener.Addr().String() + "/zq-topic?scheme=http":    "no access",
		"ntfy://zq:zq@" + hangsUp.Listener.Addr().String() + "/zq?scheme=http":   "EOF",
		"smtp://zq:zq1@" + mails + "/?from=zq@example.test&to=zq@example.test":   "550",
		"smtp://zq:zq@" + mails + "/?to=zq@example.test":                         "fromAddress",
		"ntfy://" + server.Listener.Addr().String() + "/zq?priority=zq-priority": "accepted values",
		"smtp://" + mails + "/?from=zq@example.test&to=zq@a.test,zq@b.test":      "several recipients",
		"ntfy://zq:%zq@127.0.0.1/zq":                                             "no URL",
		server.URL + "/zq":                                                       "generic+",
		"teams+" + server.URL + "/zq":                                            "no webhook of Teams",
		"zq":                                                                     "ntfy, ",
	} {
		err := send(t, url)
		if err == nil || strings.Contains(err.Error(), "zq") || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", url, err, want)
		}
		t.Log(err)
	}
}

func TestHangingAttemptsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, answered := NewService(secret.New("smtp://")), make(chan struct{})
		attempt := func(want string) {
			t.Helper()
			s.ready = func(context.Context, Message) error {
				<-answered
				panic("a bug in the library")
			}
			if err := s.Send(t.Context(), Message{}); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %q", err, want)
			}
		}
		for range maxRunning {
			attempt("did not answer")
		}
		attempt("8 connections")
		close(answered)
		synctest.Wait()
		attempt("cannot handle")
	})
}

// FuzzLedger reads what another host may answer, and makes messages of it.
func FuzzLedger(f *testing.F) {
	seed, _ := json.Marshal(Ledger{{Title: hostile, Text: hostile, Next: strings.Repeat("<", 5000), Repeats: -1, Unconfirmed: true, Delivered: true}})
	f.Add(seed)
	f.Fuzz(func(t *testing.T, data []byte) {
		var own, other Ledger
		_ = json.Unmarshal(data, &other)
		own.merge(other)
		for _, e := range own {
			m := e.message("h1", 1)
			if checkHarmless(t, m.title+m.body); utf8.RuneCountInString(m.title+m.body) > 2000 {
				t.Errorf("a message has %d bytes", len(m.body))
			}
		}
	})
}
