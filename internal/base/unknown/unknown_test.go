package unknown

import (
	"encoding/json"
	"reflect"
	"testing"

	"pgregory.net/rapid"
)

type step struct {
	Name string `json:"name"`
	Note string `json:"note,omitempty"`
}

type record struct {
	ID    string          `json:"id"`
	Note  string          `json:"note,omitempty"`
	Last  *step           `json:"last,omitempty"`
	Steps []step          `json:"steps,omitempty"`
	Hosts map[string]step `json:"hosts,omitempty"`
}

func TestKeep(t *testing.T) {
	const steps = `{"id":"","steps":[{"name":"a","x":1},{"name":"b","x":2}]}`
	for _, tt := range []struct {
		why, stored string
		changed     record
		want        string
	}{
		{"a new record", "", record{ID: "b", Last: &step{"a", "n"}}, `{"id":"b","last":{"name":"a","note":"n"}}`},
		{"nothing unknown", `{"id":"a"}`, record{Note: "n", Last: &step{}}, `{"id":"","note":"n","last":{"name":""}}`},
		{"unreadable", `{"id":1,"x":1}`, record{ID: "b"}, `{"id":"b"}`},
		{"null", `null`, record{ID: "b"}, `{"id":"b"}`},
		{"a large number", `{"id":"a","x":[18446744073709551615]}`, record{ID: "b"}, `{"id":"b","x":[18446744073709551615]}`},
		{"a cleared field", `{"id":"a","note":"n","x":1}`, record{ID: "a"}, `{"id":"a","x":1}`},
		{"a cleared field in another spelling", `{"id":"a","Note":"n"}`, record{ID: "a"}, `{"id":"a"}`},
		{"a nested object", `{"last":{"name":"a","note":"n","x":1}}`, record{Last: &step{Name: "b"}}, `{"id":"","last":{"name":"b","x":1}}`},
		{"a cleared object", `{"last":{"name":"a","x":1}}`, record{}, `{"id":""}`},
		{"a map", `{"hosts":{"h1":{"x":1},"h2":{"x":2}}}`, record{Hosts: map[string]step{"h2": {Name: "a"}}},
			`{"hosts":{"h2":{"name":"a","x":2}},"id":""}`},
		{"an element changes, and one is added", steps, record{Steps: []step{{"a", ""}, {"b", "n"}, {"b", "o"}}},
			`{"id":"","steps":[{"name":"a","x":1},{"name":"b","note":"n","x":2},{"name":"b","note":"o"}]}`},
		{"the list moves up", steps, record{Steps: []step{{"b", ""}, {"b", "n"}}},
			`{"id":"","steps":[{"name":"b","x":2},{"name":"b","note":"n"}]}`},
		{"an element is replaced", steps, record{Steps: []step{{"a", ""}, {"c", ""}}}, `{"id":"","steps":[{"name":"a","x":1},{"name":"c"}]}`},
	} {
		if got, err := Keep([]byte(tt.stored), tt.changed); err != nil || string(got) != tt.want {
			t.Errorf("%s: %s, %v; want %s", tt.why, got, err, tt.want)
		}
	}
}

// For any stored record, this version reads back what it has written. A later version still finds its field.
func TestKeepChangesNothingKnown(t *testing.T) {
	type laterStep struct {
		step
		Later int `json:"later"`
	}
	type laterRecord struct {
		record
		Steps []laterStep `json:"steps"`
		Later int         `json:"later"`
	}
	word := rapid.SampledFrom([]string{"", "a", "b", "<"})
	steps := rapid.Custom(func(t *rapid.T) step { return step{word.Draw(t, "name"), word.Draw(t, "note")} })
	records := rapid.Custom(func(t *rapid.T) record {
		return record{word.Draw(t, "id"), word.Draw(t, "note"), rapid.Ptr(steps, true).Draw(t, "last"),
			rapid.SliceOfN(steps, 0, 4).Draw(t, "steps"), rapid.MapOfN(word, steps, 0, 2).Draw(t, "hosts")}
	})
	rapid.Check(t, func(t *rapid.T) {
		old, changed := laterRecord{record: records.Draw(t, "old"), Later: 7}, records.Draw(t, "changed")
		for i, s := range old.record.Steps {
			old.Steps = append(old.Steps, laterStep{s, i + 1})
		}
		stored, _ := json.Marshal(old)
		plain, _ := json.Marshal(changed)
		kept, err := Keep(stored, changed)
		var got, want record
		var later laterRecord
		if err != nil || json.Unmarshal(kept, &got) != nil || json.Unmarshal(plain, &want) != nil || json.Unmarshal(kept, &later) != nil {
			t.Fatalf("%s, %v", kept, err)
		}
		if !reflect.DeepEqual(got, want) || later.Later != 7 {
			t.Fatalf("%s changed to %s is %s", stored, plain, kept)
		}
	})
}
