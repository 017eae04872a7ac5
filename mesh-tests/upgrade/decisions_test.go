package upgrade

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"suffrage/membership"
	"suffrage/mesh-tests/part"
)

// mended has the decisions of the last release that were wrong. A failing test begins each
// of them with "SITUATION → ANSWER": the situation of the released tree, as FILE:LINE or as
// "simulated: WHAT WAS DECIDED", and what is decided now, with the codes of its notes in brackets. The pattern
// must match that text. An entry that matches nothing fails the test, so delete it.
var mended = [...]struct{ pattern, reason string }{
	{`/kinds\.txt:\d+ → refused no-candidate\(h4\)$`, "a voter that was only slow cost a zone"},
	{`/zones\.txt:\d+ → refused no-candidate\(h4\) not-held\(h5\)$`, "a voter that was only slow would have cost a zone after a wait"},
}

// texts may be worded better at any time. Figures, reasons and the ranking only explain an answer.
var texts = []string{"detail", "why", "text", "next", "advice", "ranked", "note", "warnings", "figures", "reasons", "turned_back"}

// most is how many situations a failing test prints.
const most = 20

// comparison holds decisions of the released commit against those of this tree.
type comparison struct {
	t             *testing.T
	used          [len(mended)]bool
	count, failed int
}

func (c *comparison) add(name string, was any, in membership.Inputs) {
	c.t.Helper()
	c.count++
	now := membership.Decide(in)
	changes := lost("", was, values(c.t, now), texts...)
	if len(changes) == 0 {
		return
	}
	title := name + " → " + now.Key()
	for _, n := range now.Notes {
		if n.Code != "" {
			title += " [" + string(n.Code) + "]"
		}
	}
	c.differs(title, fmt.Sprintf("%s\nnow: %s", strings.Join(changes, "\n"), now))
}

// differs fails the test, unless the table mended has a reason.
func (c *comparison) differs(title, how string) {
	c.t.Helper()
	for i, m := range mended {
		if regexp.MustCompile(m.pattern).MatchString(title) {
			c.used[i] = true
			return
		}
	}
	if c.failed++; c.failed <= most {
		c.t.Errorf("%s\nIf the released answer was wrong, add this to the table mended. What differs:\n%s", title, how)
	}
}

func (c *comparison) end() {
	c.t.Helper()
	if c.failed > most {
		c.t.Errorf("%d situations are decided in another way; the first %d are above", c.failed, most)
	}
	c.t.Logf("%d decisions compared", c.count)
}

func TestRecordedInputsAreDecidedAsBefore(t *testing.T) {
	part.In(part.GateLastRelease)
	f, err := os.Open(filepath.Join(released(t), "decisions.jsonl"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	type decided struct {
		Name     string
		Inputs   json.RawMessage
		Decision any
	}
	all := map[string]decided{}
	for d := json.NewDecoder(f); ; {
		var next decided
		if err := d.Decode(&next); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			t.Fatal(err)
		}
		all[next.Name] = next // the last of a name counts
	}
	c := comparison{t: t}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		in, err := membership.ReadInputs(all[name].Inputs)
		if err != nil {
			c.differs(name+" → unreadable: "+err.Error(), "the inputs cannot be read")
			continue
		}
		c.add(name, all[name].Decision, in)
	}
	c.end()
	if c.count < 600 {
		t.Error("these are too few")
	}
	for i, m := range mended {
		if !c.used[i] {
			t.Errorf("mended: %s is decided as in the last release: delete the entry", m.pattern)
		}
	}
}

// values is what a JSON reader gets of v.
func values(t *testing.T, v any) (out any) {
	t.Helper()
	b, err := json.Marshal(v)
	if err == nil {
		err = json.Unmarshal(b, &out)
	}
	if err != nil {
		t.Fatal(err)
	}
	return out
}
