package text

import (
	"fmt"
	"time"
)

const day = 24 * time.Hour

// Size formats bytes: "20 KiB", "12.3 MiB", "228 MiB", "2.0 GiB".
func Size(n int64) string {
	switch {
	case n < 1<<20:
		return fmt.Sprintf("%d KiB", n>>10)
	case n < 100<<20:
		return fmt.Sprintf("%.1f MiB", float64(n)/(1<<20))
	case n < 1<<30:
		return fmt.Sprintf("%d MiB", n>>20)
	}
	return fmt.Sprintf("%.1f GiB", float64(n)/(1<<30))
}

// Timestamp formats a time in its own zone: "2026-01-02 15:04:05 CET".
func Timestamp(t time.Time) string { return t.Format(time.DateTime + " MST") }

// UTCMinute formats a time for a reader in any zone: "2026-01-02 15:04 UTC".
func UTCMinute(t time.Time) string { return Minute(t.UTC()) + " UTC" }

// Minute formats a time without its zone: "2026-01-02 15:04".
func Minute(t time.Time) string { return t.Format("2006-01-02 15:04") }

// Age formats how old something is, rounded down to one unit: "12 s", "3 h".
func Age(d time.Duration) string {
	switch {
	case d < time.Minute:
		return fmt.Sprintf("%d s", max(0, d/time.Second))
	case d < time.Hour:
		return fmt.Sprintf("%d min", d/time.Minute)
	case d < 2*day:
		return fmt.Sprintf("%d h", d/time.Hour)
	}
	return fmt.Sprintf("%d d", d/day)
}

// Elapsed formats the seconds that a step took: "850 ms", "12.3 s", "3 min 5 s".
func Elapsed(seconds float64) string {
	switch d := time.Duration(seconds * float64(time.Second)); {
	case d < time.Second:
		return fmt.Sprintf("%d ms", max(0, d.Milliseconds()))
	case d < time.Minute:
		return fmt.Sprintf("%.1f s", seconds)
	case d < time.Hour:
		return fmt.Sprintf("%d min %d s", d/time.Minute, d%time.Minute/time.Second)
	default:
		return fmt.Sprintf("%d h %d min", d/time.Hour, d%time.Hour/time.Minute)
	}
}

// Period formats a sum of seconds in at most two units: "3 d 4 h", "12 min", "0 s".
func Period(seconds float64) string {
	d := time.Duration(seconds * float64(time.Second)).Round(time.Second)
	switch {
	case d >= day:
		return joinUnits(d/day, "d", d%day/time.Hour, "h")
	case d >= time.Hour:
		return joinUnits(d/time.Hour, "h", d%time.Hour/time.Minute, "min")
	case d >= time.Minute:
		return joinUnits(d/time.Minute, "min", d%time.Minute/time.Second, "s")
	case d == 0 && seconds > 0:
		return "<1 s"
	}
	return Age(d)
}

func joinUnits(count time.Duration, unit string, rest time.Duration, restUnit string) string {
	if rest == 0 {
		return fmt.Sprintf("%d %s", count, unit)
	}
	return fmt.Sprintf("%d %s %d %s", count, unit, rest, restUnit)
}

// Estimate rounds a duration to one unit: "30 s", "25 min", "7.5 h".
func Estimate(d time.Duration) string {
	switch {
	case d < time.Minute:
		return Age(d)
	case d < 2*time.Hour:
		return fmt.Sprintf("%d min", d.Round(time.Minute)/time.Minute)
	}
	return fmt.Sprintf("%.3g h", d.Round(time.Hour/10).Hours())
}

// EstimateInWords is Estimate for a sentence: "35 minutes".
func EstimateInWords(d time.Duration) string {
	switch {
	case d < time.Minute:
		return Count(max(1, int(d.Seconds())), "second")
	case d < 2*time.Hour:
		return Count(int(d.Round(time.Minute).Minutes()), "minute")
	}
	return Count(int(d.Round(time.Hour).Hours()), "hour")
}

// HoursOrDays formats a long duration for a sentence: "5 h", "12 days".
func HoursOrDays(d time.Duration) string {
	if d < 2*day {
		return Age(max(d, time.Hour))
	}
	return Count(int(d/day), "day")
}

// ShortUTC writes a recent time for a reader in any zone: "3 Mar 14:05 UTC".
func ShortUTC(t time.Time) string { return t.UTC().Format("2 Jan 15:04 UTC") }
