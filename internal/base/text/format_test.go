package text

import (
	"testing"
	"time"
)

func TestFormats(t *testing.T) {
	at := time.Date(2026, 1, 2, 15, 4, 5, 0, time.FixedZone("CET", 3600))
	for want, got := range map[string]string{
		"1023 KiB":                Size(1<<20 - 1),
		"1.5 MiB":                 Size(3 << 19),
		"100 MiB":                 Size(100 << 20),
		"1.0 GiB":                 Size(1 << 30),
		"2026-01-02 15:04:05 CET": Timestamp(at),
		"2026-01-02 14:04 UTC":    UTCMinute(at),
		"0 s":                     Age(-time.Hour),
		"47 h":                    Age(2*day - 1),
		"2 d":                     Age(2 * day),
		"850 ms":                  Elapsed(0.85),
		"3 min 0 s":               Elapsed(180),
		"<1 s":                    Period(0.2),
		"1 min":                   Period(59.6),
		"1 d 1 h":                 Period(25 * 3600),
		"2 min":                   Estimate(90 * time.Second),
		"7.5 h":                   Estimate(450 * time.Minute),
		"1 second":                EstimateInWords(0),
		"1 h":                     HoursOrDays(time.Minute),
		"2 days":                  HoursOrDays(2 * day),
	} {
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
