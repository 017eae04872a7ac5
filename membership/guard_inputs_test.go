package membership

import (
	"bytes"
	"testing"
	"time"

	"suffrage/fitness"
)

func TestImpossibleRecordsInInputs(t *testing.T) {
	for key, r := range map[string]fitness.Record{
		"":               {Windows: 5, Over: 3, Spells: 2, Longest: 2, Calm: 1, Tail: fitness.Inf},
		"record/windows": {},
		"record/over":    {Windows: 5, Over: 6},
		"record/spells":  {Windows: 5, Spells: -1},
		"record/typical": {Windows: 5, Typical: -1},
	} {
		if p := readingProblem(fitness.Reading{Signal: fitness.Memory, Host: "h1", Record: &r}); p.key != key {
			t.Errorf("%+v: got %+v, want %q", r, p, key)
		}
	}
	at := time.Unix(1000, 0)
	for key, all := range map[string][]fitness.Absence{
		"":                 {{From: at, To: at, Cause: fitness.NotReady}},
		"absences":         make([]fitness.Absence, fitness.MaxAbsences+1),
		"absences/0/from":  {{To: at, Cause: fitness.Stalled}},
		"absences/0/to":    {{From: at, Cause: fitness.Stalled}},
		"absences/0/cause": {{From: at, To: at, Cause: "nap"}},
	} {
		if p := (Host{Name: "h1", Absences: all}).findProblem(); p.key != key {
			t.Errorf("got %+v, want %q", p, key)
		}
	}
}

// A drain reports what it waits for as a failed act, so most rounds of a drain record one.
func TestInputsWithAFailedActCanBeRead(t *testing.T) {
	for _, verb := range []Verb{Drain, StoreSwap} {
		f := newFleet(3, 2)
		f.mustApply(t, "open h3 h4; failed "+string(verb)+" h3 it has to wait")
		var file bytes.Buffer
		if err := WriteInputs(&file, f.inputs()); err != nil {
			t.Fatal(err)
		}
		if _, err := ReadInputs(file.Bytes()); err != nil {
			t.Error(err)
		}
	}
}
