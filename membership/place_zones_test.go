package membership

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// If one room is typed in two ways on two hosts, it is still one zone. Losing it would lose the
// quorum.
func TestZonesAsPeopleTypeThem(t *testing.T) {
	recorded, err := os.ReadFile("testdata/inputs/slow-voter.inputs.json")
	if err != nil {
		t.Fatal(err)
	}
	warnings := func(zones ...string) []string {
		text := string(recorded)
		for i, address := range []string{"10.0.0.1", "10.0.0.2", "10.0.0.3"} {
			before, after, _ := strings.Cut(text, `"address": "`+address+`"`)
			after = strings.Replace(after, `"facts": {`, `"facts": {"zone": "`+zones[i]+`",`, 1)
			text = before + `"address": "` + address + `"` + after
		}
		in, err := ReadInputs([]byte(strings.Replace(text, `     "zone": "attic",`, "", 1)))
		if err != nil {
			t.Fatal(err)
		}
		return Decide(in).Warnings
	}
	same := warnings("Front room", "Front room", "garage")
	if typed := warnings("Front room", " FRONT  room ", "garage"); !slices.Equal(typed, same) {
		t.Errorf("got %q, want %q", typed, same)
	}
	if apart := warnings("Front room", "attic", "garage"); slices.Equal(apart, same) {
		t.Errorf("two rooms have the warnings of one: %q", apart)
	}
}
