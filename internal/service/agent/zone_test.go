package agent

import (
	"strings"
	"testing"

	"suffrage/internal/service/agent/reportcheck"
)

// Old and new controllers both find the same hosts in one zone.
func TestZonesInAnyLanguage(t *testing.T) {
	zones := [][]string{
		{"Küche", "KÜCHE", "Ku\u0308che", " küche "},
		{"Köche"},
		{"Kuche"},
		{"台所 2", "台所\u30002"},
		{"書斎 2"},
		{"Кухня", "кухня"},
		{"کتاب\u200cخانه", "کتابخانه"},
		{strings.Repeat("ü", 63) + "a"},
		{strings.Repeat("ü", 63) + "b"},
	}
	zoneOf := map[string]int{}
	for i, spellings := range zones {
		for _, typed := range spellings {
			reported := Config{Zone: typed}.zone()
			if !reportcheck.IsZone(reported) || !strings.EqualFold(strings.TrimSpace(reported), Config{Zone: spellings[0]}.zone()) {
				t.Errorf("%q is reported as %q", typed, reported)
			}
			old := asciiZone(reported)
			if !reportcheck.IsPrintable(old, 64) {
				t.Errorf("an older controller rejects %q", old)
			}
			if other, taken := zoneOf[old]; taken && other != i {
				t.Errorf("%q and %q are both %q", typed, zones[other][0], old)
			}
			zoneOf[old] = i
		}
	}
	if len(zoneOf) != len(zones) {
		t.Errorf("an older controller sees %d zones, want %d: %v", len(zoneOf), len(zones), zoneOf)
	}
	if got := asciiZone("Rack 1"); got != "Rack 1" {
		t.Errorf("a zone that older agents report too is %q", got)
	}

	for _, typed := range []string{"a\nb", "\x1b[31m", "a\u202eb", "\xff", strings.Repeat("ü", 65)} {
		if reportcheck.IsZone(Config{Zone: typed}.zone()) {
			t.Errorf("%q is accepted", typed)
		}
	}
}
