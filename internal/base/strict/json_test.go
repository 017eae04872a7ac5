package strict

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"
)

type thing struct {
	Name  string            `json:"name"`
	Count uint8             `json:"count,omitempty"`
	At    time.Time         `json:"at,omitzero"`
	Data  []byte            `json:"data,omitempty"`
	Parts []thing           `json:"parts,omitempty"`
	Notes map[string]string `json:"notes,omitempty"`
	Wait  wait              `json:"wait,omitempty"`
}

type wait time.Duration

func (w *wait) UnmarshalText(b []byte) error {
	d, err := time.ParseDuration(string(b))
	if err != nil {
		return errors.New("write 3s")
	}
	*w = wait(d)
	return nil
}

func TestJSON(t *testing.T) {
	const known = "known keys here: name, count, at, data, parts, notes, wait"
	for _, tt := range []struct{ why, in, want string }{
		{"a good one", `{"name":"a","count":3,"at":"2026-01-31T12:00:00Z","data":"AQ==","parts":[{"name":"b"}],"notes":{"Any Key":"x"},"wait":"3s"}`, ""},
		{"null is nothing", `{"name":"a","parts":null,"notes":null}`, ""},
		{"a byte that is no UTF-8 is read as before", "{\"name\":\"\xff\"}", ""},
		{"a key in capitals is another key", `{"Name":"a"}`, `Name: unknown key; did you mean "name"? ` + known},
		{"an unknown key further in", "{\n\"parts\":[{},{\n\"zebra\":1}]}", "line 3: parts[1].zebra: unknown key; " + known},
		{"a key written twice", "{\n\"name\":\"a\",\n\"name\":\"b\"}", "line 3: name: key written twice; keep one of them"},
		{"a number that does not fit", `{"count":300}`, "count: found 300; allowed: a whole number, 0 or more"},
		{"text for a number", `{"count":"3"}`, `count: found "3"; allowed: a whole number, 0 or more`},
		{"a time that is none", `{"at":"noon"}`, `at: found "noon"; allowed: a time such as 2026-01-31T12:00:00Z`},
		{"bytes that are none", `{"data":"?"}`, `data: found "?"; allowed: base64 text in quotes`},
		{"a type that says it itself", `{"wait":"3"}`, `wait: write 3s`},
		{"a number for a type that reads text", `{"wait":3}`, `wait: found 3; allowed: text in quotes`},
		{"something after it", `{} x`, `not JSON: invalid character 'x' after top-level value`},
		{"cut off", "{\"name\":\n", `name: not JSON: unexpected EOF`},
		{"nothing", ``, `not JSON: unexpected EOF`},
		{"too many", `{"parts":[{},{},{}]}`, `parts[2]: too many; at most 3 are allowed`},
		{"too long", `{"name":"` + strings.Repeat("a", 200) + `"}`, `211 bytes; at most 200 are allowed`},
		{"what is repeated of it is cut", `{"count":"` + strings.Repeat("a", 99) + `"}`, `count: found "` + strings.Repeat("a", 63) + `…; allowed: a whole number, 0 or more`},
		{"and acts on no terminal", `{"\u001b[2J":1}`, ` [2J: unknown key; ` + known},
	} {
		got := ""
		if err := JSON([]byte(tt.in), 200, new(thing), AtMost[thing](3)); err != nil {
			got = err.Error()
		}
		if got != tt.want {
			t.Errorf("%s:\n got %s\nwant %s", tt.why, got, tt.want)
		}
	}
}

// What encoding/json wrote is read as encoding/json reads it.
func FuzzJSON(f *testing.F) {
	f.Add([]byte(`{"name":"a","count":3,"at":"2026-01-31T12:00:00Z","data":"AQ==","parts":[{"name":"b"}],"notes":{"k":"x"}}`))
	f.Add([]byte("{\"name\":\"\xff\\ud800\"}"))
	f.Fuzz(func(t *testing.T, data []byte) {
		var v, again thing
		if json.Unmarshal(data, &v) != nil {
			_ = JSON(data, len(data), &again) // only has to end
			return
		}
		written, err := json.Marshal(v)
		if err != nil {
			t.Skip(err)
		}
		if v.Wait != 0 { // written as a number, which it does not read
			return
		}
		if err := JSON(written, len(written), &again); err != nil {
			t.Fatalf("%s: %v", written, err)
		}
		if back, _ := json.Marshal(again); string(back) != string(written) {
			t.Errorf("%s was read as %s", written, back)
		}
	})
}

func TestStored(t *testing.T) {
	for in, want := range map[string]string{
		`{"name":"a","parts":[{"name":"b"}]}`:                                                       "",
		`{"later":1,"name":"a","at":"2026-01-31T12:00:00+05:30","parts":[{"later":{},"name":"b"}]}`: "",
		`{"Name":"a"}`:                                 `Name: unknown key; did you mean "name"?`,
		`{"name":"a","NAME":"b"}`:                      "NAME: unknown key",
		`{"later":1,"name":"a","name":"b"}`:            "name: key written twice",
		`{"later":1,"name":2}`:                         "name: found 2",
		`{"later":"` + strings.Repeat("x", 200) + `"}`: "at most 200",
	} {
		var got thing
		switch err := Stored([]byte(in), 200, &got); {
		case want != "" && (err == nil || !strings.Contains(err.Error(), want)):
			t.Errorf("%s: %v, want %q", in, err, want)
		case want == "" && (err != nil || got.Name != "a" || len(got.Parts) != 1 || got.Parts[0].Name != "b"):
			t.Errorf("%s: %+v, %v", in, got, err)
		}
	}
}
