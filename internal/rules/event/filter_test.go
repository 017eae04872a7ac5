package event

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
)

const window = 5 * time.Minute

var midnight = time.Date(2026, 7, 1, 0, 0, 0, 0, time.UTC)

// decision builds one about h3 from words: "unfit", "plan", "lead", "best", or a refusal's code.
func decision(words string) membership.Decision {
	d := membership.Decision{Kind: membership.Steady, Verdicts: []fitness.Verdict{{Host: "h3", Status: fitness.Fit}}}
	way := &membership.Destination{Voters: []string{"h1", "h2", "h4"}}
	for word := range strings.FieldsSeq(words) {
		switch word {
		case "unfit":
			d.Verdicts[0].Status = fitness.Unfit
		case "plan":
			d.Kind, d.Plan, d.Destination = membership.Planned, &membership.Plan{Out: "h3", In: "h4"}, way
		case "lead":
			d.Leadership = &membership.Leadership{Move: &membership.LeaderMove{From: "h3", To: "h1"}}
		case "best":
			d.WithBest = way
		default:
			d.Kind, d.Refusals = membership.Refused, append(d.Refusals, membership.Refusal{Code: membership.Code(word), Subject: "h3"})
		}
	}
	return d
}

func TestWhatIsReportedWhen(t *testing.T) {
	type from = map[int]string // by minute, after two steady hours
	for name, c := range map[string]struct {
		rounds from
		want   string
	}{
		"a burst":              {from{0: "unfit not-held", 6: ""}, ""},
		"an agent restarts":    {from{0: "samples-missing", 5: ""}, ""},
		"samples stay missing": {from{0: "samples-missing", 30: ""}, "10 decision, 30 decision"},
		"unfit for long":       {from{0: "unfit", 90: ""}, "10 verdict, 100 verdict"},
		"unfit after a burst":  {from{0: "unfit", 5: "", 10: "unfit"}, "30 verdict"},
		"an interrupted plan":  {from{0: "unfit plan", 20: "unfit no-candidate", 25: "unfit plan"}, "0 decision, 0 verdict, 0 destination"},
		"a short outage":       {from{0: "not-held", 1: "not-held voter-not-responding", 2: "voter-not-responding not-held samples-missing", 3: "not-held"}, "1 decision, 3 decision"},
		"a leader move":        {from{0: "not-held", 1: "not-held lead"}, "1 decision"},
		"best would gain":      {from{0: "best"}, "10 best"},
	} {
		var f filter
		var got []string
		d := decision("")
		for minute := -120; minute < 200; minute++ {
			if words, ok := c.rounds[minute]; ok {
				d = decision(words)
			}
			d.At = midnight.Add(time.Duration(minute) * time.Minute)
			news := f.take(d, window)
			for i, changed := range []bool{news.Decision && minute > -120, len(news.Verdicts) > 0, news.Destination, news.WithBest} {
				if changed {
					got = append(got, fmt.Sprint(minute, " ", []string{"decision", "verdict", "destination", "best"}[i]))
				}
			}
		}
		if got := strings.Join(got, ", "); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

// Four hosts cross a limit at random, each every six minutes on average.
func TestDayOfFlips(t *testing.T) {
	const round = 15 * time.Second
	for seed := range uint64(5) {
		random := rand.New(rand.NewPCG(seed, 0))
		var f filter
		var over [4]bool
		flips, events := 0, 0
		for at := time.Duration(0); at < 24*time.Hour; at += round {
			d := membership.Decision{Kind: membership.Steady, At: midnight.Add(at)}
			for i := range over {
				if random.IntN(23) == 0 {
					over[i], flips = !over[i], flips+1
				}
				v := fitness.Verdict{Host: fmt.Sprint("h", i+1), Status: fitness.Marginal}
				if over[i] {
					v.Status, d.Kind = fitness.Unfit, membership.Refused
					d.Refusals = append(d.Refusals, membership.Refusal{Code: membership.NotHeld, Subject: v.Host})
				}
				d.Verdicts = append(d.Verdicts, v)
			}
			c := f.take(d, window)
			if events += len(c.Verdicts); c.Decision {
				events++
			}
		}
		t.Logf("seed %d: %d flips, %d events", seed, flips, events)
		if flips < 900 || events > 5 {
			t.Error("want about 1,000 flips and at most 5 events")
		}
	}
}
