package fitness

import (
	"cmp"
	"fmt"
)

// Standing is what a fit candidate is ranked by. A figure of 0 is unknown.
type Standing struct {
	Host string
	// Crowd is the largest number of voters that would share one zone. A host without a zone
	// shares with nobody.
	Crowd int
	Link  LinkClass
	// Relayed: a relay is on the path to at least one voter that would remain.
	Relayed bool
	// WorstRTT is the worst p99 round trip to the voters that would remain.
	WorstRTT Figure
	WAL      Figure
	// Headroom is the available memory above the floor, in bytes.
	Headroom Figure
	// Warnings say what speaks against the host without making it unfit. It is empty if nothing does.
	Warnings string
}

// Compare orders two standings, the better one first. The first difference decides. Names
// differ, so no two standings are equal.
//
// Round trips and fsyncs count in steps of a tenth of the candidate's limit, memory in steps of
// a GiB. A smaller difference is noise, and noise must not choose.
//
// The kind of link comes before the round trip, so use Compare for hosts whose round trips are alike.
// Package membership first groups its candidates by them.
func (s Standing) Compare(o Standing, rtt, wal Limit) int {
	step := func(f, limit Figure) int {
		if limit <= 0 || f >= 1e9*limit {
			return 1e9
		}
		return int(f / (limit / 10))
	}
	return cmp.Or(
		cmp.Compare(s.Crowd, o.Crowd),
		cmp.Compare(s.linkRank(), o.linkRank()),
		cmp.Compare(min(len(s.Warnings), 1), min(len(o.Warnings), 1)),
		cmp.Compare(step(s.WorstRTT, rtt.Candidate), step(o.WorstRTT, rtt.Candidate)),
		cmp.Compare(step(s.WAL, wal.Candidate), step(o.WAL, wal.Candidate)),
		cmp.Compare(int64(o.Headroom)>>30, int64(s.Headroom)>>30),
		cmp.Compare(s.Host, o.Host),
	)
}

// linkRank returns a number that is lower for a better link. The order is wired, unknown or virtual, Wi-Fi,
// cellular, and last any relayed path.
func (s Standing) linkRank() int {
	if s.Relayed {
		return 4
	}
	switch s.Link {
	case Wired:
		return 0
	case Wifi:
		return 2
	case Cellular:
		return 3
	}
	return 1
}

// String shows a standing in one line.
func (s Standing) String() string { return s.Host + ": " + s.Details() }

// Details shows a standing without its host.
func (s Standing) Details() string {
	path := "direct"
	if s.Relayed {
		path = "relayed"
	}
	p99 := func(f Figure) string {
		if f == 0 {
			return "unknown"
		}
		return "p99 " + f.Text("s")
	}
	memory := "memory unknown"
	if s.Headroom > 0 {
		memory = s.Headroom.Text("B") + " of memory to spare"
	} else if s.Headroom < 0 {
		memory = (-s.Headroom).Text("B") + " less memory than the limit"
	}
	text := fmt.Sprintf("%s, %s, rtt %s, wal_fsync %s, %s", s.Link, path, p99(s.WorstRTT), p99(s.WAL), memory)
	if s.Warnings != "" {
		text += ", but " + s.Warnings
	}
	return text
}
