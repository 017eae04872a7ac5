package agent

import (
	"strings"
	"testing"

	"suffrage/internal/service/agent/reportcheck"
)

// All spellings of a zone are reported alike, apart from letter case.
func TestZonesInAnyLanguage(t *testing.T) {
	zones := [][]string{
		{"Küche", "KÜCHE", "Ku\u0308che", " küche "},
		{"台所 2", "台所\u30002"},
		{"書斎 2"},
		{"Кухня", "кухня"},
		{"کتاب\u200cخانه", "کتابخانه"},
		{strings.Repeat("ü", 63) + "a"},
	}
	for _, spellings := range zones {
		for _, typed := range spellings {
			reported := Config{Zone: typed}.zone()
			if !reportcheck.IsZone(reported) || !strings.EqualFold(strings.TrimSpace(reported), Config{Zone: spellings[0]}.zone()) {
				t.Errorf("%q is reported as %q", typed, reported)
			}
		}
	}

	for _, typed := range []string{"a\nb", "\x1b[31m", "a\u202eb", "\xff", strings.Repeat("ü", 65)} {
		if reportcheck.IsZone(Config{Zone: typed}.zone()) {
			t.Errorf("%q is accepted", typed)
		}
	}
}
