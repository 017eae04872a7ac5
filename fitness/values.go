package fitness

import (
	"encoding/json"
	"fmt"
	"math"
	"strconv"
	"time"
)

// Figure is a number that may be infinite: the p99 of a window in which two
// pings were lost, or the upper end of a histogram's last bucket. JSON has no
// infinity, so it is written as the string "inf".
type Figure float64

// Inf is above every number.
var Inf = Figure(math.Inf(1))

// MarshalJSON writes a number, or "inf".
func (f Figure) MarshalJSON() ([]byte, error) {
	if math.IsInf(float64(f), 1) {
		return []byte(`"inf"`), nil
	}
	if math.IsNaN(float64(f)) || math.IsInf(float64(f), -1) {
		return nil, fmt.Errorf("fitness: figure %v cannot be written", float64(f))
	}
	return strconv.AppendFloat(nil, float64(f), 'g', -1, 64), nil
}

// UnmarshalJSON reads a number, or "inf".
func (f *Figure) UnmarshalJSON(b []byte) error {
	if string(b) == `"inf"` {
		*f = Inf
		return nil
	}
	// Reports have millions of figures, nearly all plain numbers. This is the fast way for
	// them.
	if len(b) > 0 && b[0] >= '0' && b[0] <= '9' {
		if v, err := strconv.ParseFloat(string(b), 64); err == nil {
			*f = Figure(v)
			return nil
		}
	}
	var v *float64 // a pointer, since null is not zero
	if err := json.Unmarshal(b, &v); err != nil || v == nil {
		return &BadValue{"figure", string(b), `a number or "inf"`}
	}
	*f = Figure(*v)
	return nil
}

// Text is the figure with its unit, for people: "151 ms", "3.2 GiB".
func (f Figure) Text(unit string) string {
	v := float64(f)
	switch unit {
	case "s":
		if math.IsInf(v, 1) {
			return "lost"
		}
		return formatSeconds(v)
	case "B":
		if v >= 1<<30 {
			return fmt.Sprintf("%.1f GiB", v/(1<<30))
		}
		return fmt.Sprintf("%.0f MiB", v/(1<<20))
	case "ratio":
		return fmt.Sprintf("%.0f %%", v*100)
	}
	return strconv.FormatFloat(v, 'g', 4, 64)
}

// formatSeconds returns a time in s or ms, with about three digits. No probe is more precise.
func formatSeconds(v float64) string {
	switch a := math.Abs(v); {
	case a >= 10:
		return fmt.Sprintf("%.0f s", v)
	case a >= 1:
		return fmt.Sprintf("%.2f s", v)
	case a >= 0.1:
		return fmt.Sprintf("%.0f ms", v*1e3)
	case a >= 0.01:
		return fmt.Sprintf("%.1f ms", v*1e3)
	}
	return fmt.Sprintf("%.2f ms", v*1e3)
}

// Duration is a time.Duration that people write and read as text ("3s", "250ms") in YAML and
// JSON. A number without a unit is an error.
type Duration time.Duration

// MarshalText writes the duration the way Go prints it, such as "5m0s".
func (d Duration) MarshalText() ([]byte, error) { return []byte(time.Duration(d).String()), nil }

// UnmarshalText reads "3s", "250ms", "1h30m". It refuses negative durations: nothing in
// Suffrage has one.
func (d *Duration) UnmarshalText(b []byte) error {
	if len(b) > 64 {
		return fmt.Errorf("a duration is at most 64 characters long")
	}
	v, err := time.ParseDuration(string(b))
	if err != nil {
		return fmt.Errorf("%q is not a duration; write a number and a unit, such as 250ms, 3s or 5m", b)
	}
	if v < 0 {
		return fmt.Errorf("%q is negative", b)
	}
	*d = Duration(v)
	return nil
}

// Std returns the duration as a time.Duration.
func (d Duration) Std() time.Duration { return time.Duration(d) }

// Seconds is the duration in seconds.
func (d Duration) Seconds() float64 { return time.Duration(d).Seconds() }

func (d Duration) String() string { return time.Duration(d).String() }

// BadValue is the error for a word in a recorded file that this version does not know.
type BadValue struct{ What, Found, Allowed string }

func (e *BadValue) Error() string {
	return fmt.Sprintf("fitness: %s %.40q is not known; allowed: %s", e.What, e.Found, e.Allowed)
}

// Problem returns the parts of the error. The code that reads a file adds the file's name and the line.
func (e *BadValue) Problem() (key, found, allowed string) { return "", e.Found, e.Allowed }
