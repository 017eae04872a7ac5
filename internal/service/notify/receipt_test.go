package notify

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"suffrage/internal/host/secret"
)

// network takes the place of every server, so no request leaves the process. Without a status the connection fails.
type network func(*http.Request) reply

type reply struct {
	status         int
	body, location string
}

func (n network) RoundTrip(req *http.Request) (*http.Response, error) {
	r := n(req)
	if r.status == 0 {
		return nil, errors.New("connection refused")
	}
	return &http.Response{StatusCode: r.status, Status: fmt.Sprint(r.status), Header: http.Header{"Location": {r.location}}, Body: io.NopCloser(strings.NewReader(r.body))}, nil
}

func sendOver(t *testing.T, n network, url string) error {
	old := http.DefaultTransport
	defer func() { http.DefaultTransport = old }()
	http.DefaultTransport = n
	return NewService(secret.New(url)).Send(t.Context(), TestMessage("h1"))
}

func always(r reply) network { return func(*http.Request) reply { return r } }

func ok(body string) reply { return reply{status: http.StatusOK, body: body} }

const (
	loginPage    = "<!DOCTYPE html><html><form>Sign in</form></html>"
	gotify3Token = "gtfya.0123456789abcdefghijklmnopqrstuvwxyzABCDEFG"
	guid         = "11111111-2222-4333-8444-555555555555"
	connector    = "https://org.webhook.office.com/webhookb2/" + guid + "@" + guid + "/IncomingWebhook/0123456789abcdef0123456789abcdef/" + guid + "/V2extra"
	workflow     = "https://flow.test:443/powerautomate/automations/direct/workflows/1/triggers/manual/paths/invoke?api-version=1&sp=%2Frun&sig=zq"
	slackToken   = "T00000000-B00000000-XXXXXXXXXXXXXXXXXXXXXXXX"
)

// services has a URL of each HTTP service, a part of the request that it must get, and its answer to a message.
var services = []struct {
	url, gets string
	taken     reply
}{
	{"bark://:zq@bark.test", "POST https://bark.test/push", ok(`{"code":200,"message":"success"}`)},
	{"discord://zq@123", "/api/webhooks/123/zq?wait=true", ok(`{"id":"1"}`)},
	{"discord://zq@123?thread_id=4", "/zq?thread_id=4&wait=true", ok(`{"id":"1"}`)},
	{"generic+https://hook.test/zq?@Authorization=Bearer+x", "Authorization:[Bearer x]", ok("")},
	{"generic://hook.test/zq?template=json", `"title":"Suffrage: test`, ok(`{"message":"Workflow was started"}`)},
	{"googlechat://chat.test/v1/spaces/A/messages?key=k&token=zq", "token=zq", ok(`{"name":"spaces/A/messages/B"}`)},
	{"gotify://gotify.test/Azq456789012345?priority=5", `"priority":5`, ok(`{"id":25,"appid":5}`)},
	{"gotify://gotify.test/sub/" + gotify3Token, "https://gotify.test/sub/message?token=" + gotify3Token, ok(`{"id":25}`)},
	{"gotify://gotify.test/" + gotify3Token + "?useheader=yes", "X-Gotify-Key:[" + gotify3Token, ok(`{"id":25}`)},
	{"hangouts://chat.test/v1/spaces/A/messages?key=k&token=zq", "token=zq", ok(`{"name":"spaces/A/messages/B"}`)},
	{"ifttt://zq/?events=a", "/trigger/a/with/key/zq", ok("Congratulations! You've fired the a event")},
	{"join://:zq@join/?devices=phone", "apikey=zq", ok(`{"success":true,"userAuthError":false}`)},
	{"lark://open.larksuite.com/zq", "/bot/v2/hook/zq", ok(`{"code":0,"msg":"success"}`)},
	{"matrix://:zq@matrix.test/?rooms=!a:b", "PUT https://matrix.test/_matrix/client/v3/rooms/%21a:b/send/", ok(`{"room_id":"!a:b","event_id":"$1"}`)},
	{"matrix://anna:zq@matrix.test/", "Authorization:[Bearer given]", ok(`{"access_token":"given","joined_rooms":["!a:b"],"event_id":"$1"}`)},
	{"mattermost://chat.test/zq", "https://chat.test/hooks/zq", ok("ok")},
	{"notifiarr://zq?channel=1", "/passthrough/zq", ok(`{"result":"success"}`)},
	{"ntfy://ntfy.test/zq", "Title:[Suffrage: test from h1]", ok(`{"id":"hwQ2YpKdmg","event":"message"}`)},
	{"opsgenie://genie.test/zq", "GenieKey zq", reply{status: 202, body: `{"result":"Request will be processed","requestId":"43a29c5c"}`}},
	{"pagerduty://duty.test/0123456789abcdef0123456789abcdef", "/v2/enqueue", reply{status: 202, body: `{"status":"success","message":"Event processed"}`}},
	{"pushbullet://zq34567890123456789012345678901234/a/b", `"device_iden":"b"`, ok(`{"active":true,"iden":"ujpah72o0"}`)},
	{"pushbullet://zq34567890123456789012345678901234/a", "Access-Token:[zq345", ok(`{"iden":"ujpah72o0"}`)},
	{"pushover://:zq@user", "token=zq", ok(`{"status":1,"request":"647d2300"}`)},
	{"rocketchat://chat.test/zq/zq2", "https://chat.test/hooks/zq/zq2", ok(`{"success":true}`)},
	{"signal://a:b@signal.test:8080/+1234567890/+1234567891", "https://signal.test:8080/v2/send map[Authorization:[Basic YTpi]", reply{status: 201, body: `{"timestamp":"1"}`}},
	{"slack://hook:" + slackToken + "@webhook", "hooks.slack.com/services/T00000000/", ok("ok")},
	{"slack://xoxb:" + slackToken + "@C01", "Bearer xoxb-T00000000", ok(`{"ok":true}`)},
	{"teams+" + connector, connector, ok("1")},
	{"teams+" + connector + "?Color=red", `"themeColor":"red"`, ok("1")},
	{"teams://" + guid + "@" + guid + "/0123456789abcdef0123456789abcdef/" + guid + "/V2extra?host=org.webhook.office.com",
		connector, ok("1")},
	{"teams+" + workflow, workflow, reply{status: 202}},
	{"teams://?host=" + url.QueryEscape(workflow), "AdaptiveCard", reply{status: 202}},
	{"teams:?host=" + url.QueryEscape(workflow), workflow, reply{status: 202}},
	{"telegram://1:zq@telegram?chats=2", "/bot1:zq/sendMessage", ok(`{"ok":true,"result":{"message_id":1}}`)},
	{"wecom://zq3axxx6-7aoc-4bc4-97a0-0ec2sifa5aaa", "key=zq3", ok(`{"errcode":0,"errmsg":"ok"}`)},
	{"zulip://bot%40chat.test:zq@chat.test?stream=a", "&to=a&type=stream", ok(`{"result":"success"}`)},
	{"zulip://bot%40chat.test:zq@chat.test?stream=a&topic=b", "/api/v1/messages", ok(`{"id":42,"msg":"","result":"success"}`)},
}

func TestEveryServiceGetsTheMessage(t *testing.T) {
	tested := map[string]bool{"smtp": true}
	for _, s := range services {
		tested[NewService(secret.New(s.url)).Name()] = true
		var last string
		err := sendOver(t, func(req *http.Request) reply {
			if last = fmt.Sprint(req.Method, " ", req.URL, " ", req.Header); req.Body != nil {
				body, _ := io.ReadAll(req.Body)
				last += string(body)
			}
			return s.taken
		}, s.url)
		if err != nil || !strings.Contains(last, s.gets) || !strings.Contains(last, "arrive") {
			t.Errorf("%s: %v; want %q in %s", s.url, err, s.gets, last)
		}
	}
	for _, name := range serviceNames() {
		if !tested[name] {
			t.Errorf("%s has no row, and perhaps no receipt", name)
		}
	}
}

func TestMatrixPassesARoomThatRefuses(t *testing.T) {
	taken := 0
	err := sendOver(t, func(req *http.Request) reply {
		switch {
		case strings.HasSuffix(req.URL.Path, "/joined_rooms"):
			return ok(`{"joined_rooms":["!news:b","!ops:b"]}`)
		case strings.Contains(req.URL.Path, "news"):
			return reply{status: http.StatusForbidden, body: `{"errcode":"M_FORBIDDEN"}`}
		}
		taken++
		return ok(`{"event_id":"$1"}`)
	}, "matrix://:zq@matrix.test/")
	if err != nil || taken != 1 {
		t.Errorf("%d rooms took it: %v", taken, err)
	}
}

func TestNoServiceCountsWhatWasNotTaken(t *testing.T) {
	toLogin := func(status int, page reply) network {
		return func(req *http.Request) reply {
			if req.URL.Path == "/login" {
				return page
			}
			return reply{status: status, location: "/login"}
		}
	}
	for _, s := range services {
		for why, n := range map[string]network{
			"no connection":       always(reply{}),
			"a gateway's error":   always(reply{status: 502, body: loginPage}),
			"302 to a login":      toLogin(302, ok(loginPage)),
			"303 to a login":      toLogin(303, ok(loginPage)),
			"307 to a login":      toLogin(307, ok(loginPage)),
			"a login page":        always(ok(loginPage)),
			"304":                 always(reply{status: 304}),
			"an error under 200":  always(ok(`{"error":"unauthorized","code":401,"errcode":401}`)),
			"an endless redirect": func(req *http.Request) reply { return reply{status: 308, location: req.URL.String()} },
		} {
			if err := sendOver(t, n, s.url); err == nil || strings.Contains(err.Error(), "zq") || strings.Contains(err.Error(), "cannot handle") {
				t.Errorf("%s, %s: %v", s.url, why, err)
			}
		}
	}
}

func TestAnswers(t *testing.T) {
	const hook = "generic+https://hook.test/zq"
	const tooLarge = "Webhook message delivery failed with error: Microsoft Teams endpoint returned HTTP error 413"
	for _, tt := range []struct {
		url   string
		reply reply
		want  string // in the error; empty if it is delivered
	}{
		{hook, reply{status: 204}, ""},
		{hook, ok("<p>Thanks</p>"), ""},
		{hook, ok(`{"ok":true,"error":null,"errors":[],"errcode":0,"code":200,"status":"queued"}`), ""},
		{hook, ok(`{"echo":"<html>"}`), ""},
		{hook, ok(`<meta http-equiv="refresh" content="0; url=/login">`), "web page"},
		{hook, ok(`{"ok":false,"error":"invalid_auth"}`), "invalid_auth"},
		{hook, ok(`{"success":false}`), "does not confirm"},
		{hook, ok(`{"status":"Failed","message":"quota"}`), "quota"},
		{hook, ok(`{"error":{"message":"no such flow"}}`), "no such flow"},
		{hook, ok(`{"errcode":310000,"errmsg":"keywords not in content"}`), "keywords"},
		{hook, ok(tooLarge), "error 413"},
		{hook, reply{status: 404, body: "Cannot POST /zq"}, "404 Not Found: Cannot POST [hidden]"},
		{"generic+https://open.feishu.cn/zq", ok(`{"code":19021,"msg":"sign match fail"}`), "sign match fail"},
		{"teams+" + connector, ok(tooLarge), "error 413"},
		{"discord://zq@123", reply{status: 204}, "does not confirm"},
		{"ntfy://ntfy.test/zq", ok("{}"), "leads to this service"},
		{"gotify://gotify.test/zq", reply{status: 401, body: `{"error":"Unauthorized","errorDescription":"provide a valid token"}`}, "valid token"},
		{"join://:zq@join/?devices=phone", ok(`{"success":false,"errorMessage":"User Not Authenticated"}`), "Not Authenticated"},
		{"matrix://:zq@matrix.test/", ok(`{"joined_rooms":[]}`), "in no room"},
		{"pushover://:zq@user", ok(`{"status":1,"info":"no active devices to send to"}`), "no active devices"},
		{"telegram://1:zq@telegram?chats=2", reply{status: 403, body: `{"ok":false,"description":"bot was blocked"}`}, "bot was blocked"},
	} {
		err := sendOver(t, always(tt.reply), tt.url)
		if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s, %v: got %v, want %q", tt.url, tt.reply, err, tt.want)
		}
	}
}

func TestRedirects(t *testing.T) {
	for _, tt := range []struct {
		from, to  string
		status    int
		delivered bool
	}{
		{"http://a.test/in?k=1", "https://a.test/in?k=1", 308, true},
		{"https://a.test/in", "https://b.test/in/", 307, true},
		{"https://script.google.com/macros/s/1/exec", "https://script.googleusercontent.com/macros/echo", 302, true},
		{"https://script.google.com/macros/s/1/exec", "https://accounts.google.com/login", 302, false},
		{"http://a.test/in", "https://a.test/in", 301, false}, // it would become a GET
		{"https://a.test/in", "http://a.test/in", 308, false},
		{"https://a.test/", "https://login.test/?rd=a.test", 307, false},
	} {
		err := sendOver(t, func(req *http.Request) reply {
			if req.URL.String() == tt.to {
				return ok("")
			}
			return reply{status: tt.status, location: tt.to}
		}, "generic+"+tt.from)
		if (err == nil) != tt.delivered || err != nil && !strings.Contains(err.Error(), "redirects") {
			t.Errorf("%+v: %v", tt, err)
		}
	}
}

func TestOwnCertificates(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `{"id":1}`) }))
	defer server.Close()
	for service, skip := range map[string]string{"ntfy": "disabletlsverification", "gotify": "insecureskipverify"} {
		url := service + "://" + server.Listener.Addr().String() + "/zq"
		if err := send(t, url); err == nil || !strings.Contains(err.Error(), "certificate") {
			t.Errorf("%s: %v", url, err)
		}
		if err := send(t, url+"?"+skip+"=yes"); err != nil {
			t.Errorf("%s with %s: %v", url, skip, err)
		}
	}
}
