package reportcheck

import (
	"strings"
	"time"
	"unicode/utf8"

	"suffrage/fitness"
	"suffrage/internal/base/text"
)

// MinPeriod and MaxPeriod limit the time between two samples.
const (
	MinPeriod = 10 * time.Millisecond
	MaxPeriod = time.Minute
)

// These limit the lengths of a report's lists.
const (
	// MaxPeers limits the other hosts. Each pair costs a connection and two series, and no fleet has that
	// many candidates.
	MaxPeers = 64
	// MaxBounds limits the reads of etcd's histogram in a series. They go back as far as its samples.
	MaxBounds = fitness.SeriesSize / fitness.BoundEvery
	// MaxLacks limits the things that a host lacks to become a voter.
	MaxLacks = 20
	// MaxK3sProblems limits the problems of a host's K3s.
	MaxK3sProblems = 10
	// MaxEndpointMembers limits the members that an endpoint uses or is leaving.
	MaxEndpointMembers = 64
	// maxSettingsTexts limits the keys, values and problems of the settings together.
	maxSettingsTexts = 500
)

// These limit a report's texts, in bytes.
const (
	MaxText         = 400  // an error
	MaxSettingsText = 2000 // a key, value or problem of the settings
)

// MaxZone limits the name of a zone, in characters.
const MaxZone = 64

// These limit how much later than the report itself a time in it may be, in microseconds.
const (
	// Slack is for events that have happened.
	Slack = int64(time.Second / time.Microsecond)
	// MaxAhead is for a scheduled snapshot. Each time of a schedule comes once a day, and a host may wait for
	// half a day after it.
	MaxAhead = int64(48 * time.Hour / time.Microsecond)
	// MaxExpiry is for a key or a certificate. It is a hundred years. Tailscale's keys last half a year.
	MaxExpiry = int64(100 * 365 * 24 * time.Hour / time.Microsecond)
)

// IsPrintable reports whether s is printable ASCII of at most limit bytes.
func IsPrintable(s string, limit int) bool {
	return len(s) <= limit && !strings.ContainsFunc(s, func(r rune) bool { return r < ' ' || r > '~' })
}

// IsZone reports whether a name in any language is printable, and short enough for a zone.
func IsZone(name string) bool {
	return text.Line(name) == name && utf8.RuneCountInString(name) <= MaxZone
}
