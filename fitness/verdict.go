package fitness

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Status is what a verdict says. The zero value is unknown, and unknown is never fit.
type Status string

const (
	StatusUnknown Status = "" // written "unknown"
	Fit           Status = "fit"
	Marginal      Status = "marginal"
	Unfit         Status = "unfit"
)

func (s Status) String() string {
	if s == StatusUnknown {
		return "unknown"
	}
	return string(s)
}

// MarshalText writes "unknown" for the zero value.
func (s Status) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// UnmarshalText accepts the four statuses only.
func (s *Status) UnmarshalText(t []byte) error {
	switch v := Status(t); v {
	case Fit, Marginal, Unfit:
		*s = v
	case "unknown", StatusUnknown:
		*s = StatusUnknown
	default:
		return &BadValue{"status", string(t), "unknown, fit, marginal or unfit"}
	}
	return nil
}

// Verdict is the judgement on one host.
type Verdict struct {
	Host   string `json:"host"`
	Status Status `json:"status"`
	// Whole: the status has held for a whole window. For unfit, one reading has held that long.
	// For fit, every reading has. Marginal and unknown are never whole.
	Whole bool `json:"whole"`
	// Held is how many evaluations in a row gave this status, up to 200. It is 0 for marginal
	// and unknown.
	Held int `json:"held"`
	// Since is when the status began, as far as the samples reach back.
	Since time.Time `json:"since"`
	// Reasons are the readings that keep the host from being fit, the worst first; absent if it
	// is fit.
	Reasons []Reason `json:"reasons,omitempty"`
}

// Causes are the Reasons that name what is wrong. A host that stands still also misses pings, which says nothing about its link.
func (v Verdict) Causes() []Reason {
	standsStill := slices.ContainsFunc(v.Reasons, func(r Reason) bool { return r.Signal == Stall && r.Band == Over })
	return slices.DeleteFunc(slices.Clone(v.Reasons), func(r Reason) bool { return standsStill && r.Signal == RTT && r.Figure == Inf })
}

// Judge makes the verdict on a host from its own readings and those of its pairs, in any order.
// A reading of a pair has the other end as Peer. Signals that never gate are ignored. If no
// reading is left, the host is unknown.
//
// Judge cannot know which readings should be there. The caller adds an unknown one for each
// that is missing.
func Judge(host string, readings []Reading) Verdict {
	v := Verdict{Host: host}
	worst, judged := Under, false
	shortestHeld, longestOver := Whole, 0
	for i := range readings {
		r := &readings[i]
		if !r.Signal.Gates() {
			continue
		}
		judged = true
		if r.Band != Under {
			if v.Reasons == nil {
				v.Reasons = make([]Reason, 0, len(readings)-i)
			}
			v.Reasons = append(v.Reasons, newReason(*r))
		}
		if severity(r.Band) > severity(worst) {
			worst = r.Band
		}
		shortestHeld = min(shortestHeld, r.Held)
		if r.Band == Over {
			longestOver = max(longestOver, r.Held)
		}
	}
	switch {
	case !judged || worst == Unknown:
	case worst == Over:
		v.Status, v.Held = Unfit, longestOver
	case worst == Between:
		v.Status = Marginal
	default:
		v.Status, v.Held = Fit, shortestHeld
	}
	v.Whole = v.Held >= Whole
	v.Since = statusSince(v.Status, readings)
	slices.SortFunc(v.Reasons, compareReasons)
	return v
}

// statusSince returns when the status began. A host is fit only while all its readings are, so the latest
// of their starts counts. For the other statuses one reading is enough, so the earliest counts.
func statusSince(s Status, readings []Reading) time.Time {
	var t time.Time
	for i := range readings {
		r := &readings[i]
		if !r.Signal.Gates() {
			continue
		}
		switch {
		case s == Fit:
			if r.Since.After(t) {
				t = r.Since
			}
		case r.Band == bandOfStatus(s) && (t.IsZero() || r.Since.Before(t)):
			t = r.Since
		}
	}
	return t
}

// bandOfStatus returns the band of the readings that keep a host with this status from being fit.
func bandOfStatus(s Status) Band {
	switch s {
	case Unfit:
		return Over
	case Marginal:
		return Between
	}
	return Unknown
}

// String shows a verdict: "unfit: rtt to h1 p99 151 ms, limit 100 ms".
func (v Verdict) String() string {
	if len(v.Reasons) == 0 {
		return v.Status.String()
	}
	return v.Status.String() + ": " + v.Why()
}

// Why lists the first three reasons of a verdict. It is empty if there are none.
func (v Verdict) Why() string {
	parts := make([]string, 0, 3)
	for i, r := range v.Reasons {
		if i == 3 {
			parts = append(parts, fmt.Sprintf("and %d more", len(v.Reasons)-3))
			break
		}
		parts = append(parts, r.String())
	}
	return strings.Join(parts, "; ")
}
