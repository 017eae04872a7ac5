package report

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"strings"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
	"suffrage/membership/timeline"
)

// ReadOutlooks reads a day's outlooks, by the time of their moments in UTC. It skips unreadable
// lines, and the error names the first one. It ignores unknown fields.
func ReadOutlooks(file string, r io.Reader) (map[time.Time]timeline.Outlook, error) {
	out, in := map[time.Time]timeline.Outlook{}, bufio.NewReader(r)
	var bad error
	for n := 1; ; n++ {
		var o timeline.Outlook
		line, err := next(in, nil)
		switch {
		case err == io.EOF:
			return out, bad
		case err == nil:
			err = json.Unmarshal(line, &o)
		case !errors.Is(err, ErrTooLong):
			return out, &BadLine{file, n, err}
		}
		if err == nil {
			out[o.At.UTC()] = o
		} else if bad == nil {
			bad = &BadLine{file, n, err}
		}
	}
}

// DestinationSpan is a better set of voters, and how long decisions named it.
type DestinationSpan struct {
	// Destination is the newest one with these voters and the most swaps, which is the whole way.
	Destination membership.Destination `json:"destination"`
	Span
}

// SharedSpan is a signal whose limit the voters missed while no host did clearly better.
type SharedSpan struct {
	Signal fitness.Signal `json:"signal"`
	Span
}

// destinations sums up destinations by their voters.
type destinations struct {
	voters spans[string]
	way    map[string]membership.Destination
}

func (s *destinations) hold(m *timeline.Moment, d *membership.Destination, from, to time.Time, after bool) {
	if d == nil {
		s.voters.hold(nil, from, to, after)
		return
	}
	if s.way == nil {
		s.way = map[string]membership.Destination{}
	}
	key := strings.Join(d.Voters, " ")
	s.voters.hold([]string{key}, from, to, after)

	// During a swap the time "before" is that of the old and the new voters together.
	known, isKnown := s.way[key]
	isWholeWay := len(d.Swaps) >= len(known.Swaps) && m.Operation == ""
	if s.voters.of[key] != nil && (!isKnown || isWholeWay) {
		s.way[key] = *d
	}
}

func (s *destinations) report() []DestinationSpan {
	return longestFirst(&s.voters, cmp.Compare, func(key string, span Span) DestinationSpan { return DestinationSpan{s.way[key], span} })
}
