package recovery

import (
	"slices"
	"testing"

	"suffrage/internal/base/procedure"
	"suffrage/internal/owner/unfinished"
)

// A renamed step would run again, and could replace a datastore that clients have written to.
func TestFinishedStepsOfARelease(t *testing.T) {
	for _, release := range []string{"375f8003", "37b5dc20", "b39428a9"} {
		var r restorer
		journal := procedure.Journal("../../../mesh-tests/formats/testdata/stored/" + release + "/data-procedure")
		entry, err := journal.Load(unfinished.RestoreName, &r.state)
		if err != nil || entry == nil || len(entry.Done) == 0 {
			t.Fatalf("the journal of %s has no finished steps: %v", release, err)
		}
		r.From = r.state.From
		for _, name := range entry.Done {
			if !slices.ContainsFunc(r.listSteps(), func(s procedure.Step) bool { return s.Name == name }) {
				t.Errorf("%s has finished the step %q, which this tree lacks", release, name)
			}
		}
	}
}
