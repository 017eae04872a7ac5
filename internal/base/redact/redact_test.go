package redact

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestSecrets(t *testing.T) {
	for text, want := range map[string]string{
		`K3S_TOKEN=abc k3s --agent-token def --secret-key=ghi`: `K3S_TOKEN=[hidden] k3s --agent-token [hidden] --secret-key=[hidden]`,
		`password="a b" err="{\"secret\":\"c\"}"`:              `password="[hidden]" err="{\"secret\":\"[hidden]\"}"`,
		`smtp://anna:a@b@mail:25/?to=x@y`:                      `smtp://[hidden]mail:25/?to=x@y`,
		`token: there is no token in its settings`:             "",
		`SHA256:47DEQpj8HBSa+/TImW+5JCeuQeRkm5NMpJWZG3hSuFU`:   "",
		`{"by":"anna@h1","hash":"` + strings.Repeat("e3", 32):  "",
	} {
		if want == "" {
			want = text
		}
		if got := Secrets(text); got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
}

// A recorded decision can still be replayed after the filter.
func FuzzJSONStaysValid(f *testing.F) {
	f.Add("reason", "token=\"a\" \n"+strings.Repeat("Ab", 30))
	f.Add("token", "a\\b <"+strings.Repeat("Ab", 30))
	f.Add("password=", "\n"+strings.Repeat("a", 55)+"\tabcde.0123456789abcdef")
	f.Fuzz(func(t *testing.T, key, value string) {
		data, _ := json.Marshal(map[string]string{key: value})
		if got := Secrets(string(data)); !json.Valid([]byte(got)) {
			t.Errorf("%s became %s", data, got)
		}
	})
}

func FuzzNoFormIsSparedWrongly(f *testing.F) {
	for _, s := range []string{
		"AGE-SECRET-KEY-1A", "K10" + strings.Repeat("a", 64), "abcdef.0123456789abcdef", "eyJa.b.c", "tskey-a", strings.Repeat("a2", 28),
		"Bearer 12345678", "Basic 12345678", "https://a:b@host", `passwd="a"`, "--join-key a", "API_\u212aey=a", "\u017fecret=a", "Token=a",
	} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		for _, form := range append(forms, form{base64Run, hasRunOf(48)}) {
			if form.pattern.MatchString(s) && !form.mayMatch(strings.ToUpper(s)) {
				t.Errorf("%s matches %q, but is not tried", form.pattern, s)
			}
		}
	})
}
