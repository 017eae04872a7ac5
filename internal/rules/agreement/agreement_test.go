package agreement

import (
	"testing"

	"suffrage/membership"
)

func TestOf(t *testing.T) {
	// Each letter is the hash of one voter. The first one is judged.
	for hashes, want := range map[string]Verdict{
		"": NotCompared, "x": Agrees, "xx": Agrees, "xy": Differs,
		"xxy": Agrees, "yxx": Differs, "xyz": Differs, "xxyy": Differs, "xxxyy": Agrees,
	} {
		var d membership.Data
		for i := range hashes {
			d.Hashes = append(d.Hashes, membership.MemberHash{Member: string(rune('a' + i)), Hash: hashes[i : i+1]})
		}
		if got := Of(&d, "a"); got != want {
			t.Errorf("%q: %v, want %v", hashes, got, want)
		}
	}
	if got := Of(nil, "a"); got != NotCompared {
		t.Errorf("without a comparison: %v", got)
	}
}
