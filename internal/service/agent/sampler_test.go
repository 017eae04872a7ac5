package agent

import (
	"errors"
	"iter"
	"testing"
	"time"

	"suffrage/fitness"
)

// fillingSampler drops all results and symptoms. Each flush backfills one window.
type fillingSampler struct{}

func (fillingSampler) Start(func() int64, Pace) Pace {
	return Pace{Round: slots * time.Minute, DiskHang: time.Hour, IgnoreLoad: true}
}

func (fillingSampler) Observe(Series, fitness.Sample) int                 { return 0 }
func (fillingSampler) FilterSymptoms(*fitness.Symptoms) *fitness.Symptoms { return nil }

func (fillingSampler) Flush(all iter.Seq[Series]) {
	for s := range all {
		for range fitness.WindowSize {
			s.Backfill(fitness.Sample{Value: 7, State: fitness.Measured})
		}
	}
}

func TestSamplerDecidesWhatIsReported(t *testing.T) {
	o := newTestFleet(t, "h1").options("h1")
	o.Probes.Sampler = fillingSampler{}
	a, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(a.api.Close(), a.metrics.Close()); err != nil {
		t.Fatal(err)
	}
	if a.schedule.slot != time.Minute || a.disks[0].hangAfter != time.Hour || !a.member.skipHistograms {
		t.Errorf("slots of %v, a disk hangs after %v, skips histograms: %v", a.schedule.slot, a.disks[0].hangAfter, a.member.skipHistograms)
	}
	a.recordResult(a.member.wal, 0, 0, errors.New("disk full"))
	a.store.setSymptoms(&fitness.Symptoms{Paused: 1})
	a.tick(t.Context(), 1, time.Second)
	r := a.Report(0)
	wal := r.Series[0]
	if len(wal.Samples) != 2*fitness.WindowSize || wal.Samples[0] != (fitness.Sample{Seq: 1, Value: 7, State: fitness.Measured}) {
		t.Errorf("want one window from the tick and one from the report: %+v", wal.Samples)
	}
	if wal.Error != "disk full" || len(wal.Summaries) > 0 || r.Facts.Symptoms != nil || a.store.ticks.Max() != 0 {
		t.Errorf("error %q, summaries %v, symptoms %v, late by %v", wal.Error, wal.Summaries, r.Facts.Symptoms, a.store.ticks.Max())
	}
}

func TestPaceFollowsThePeriod(t *testing.T) {
	const s, ms = time.Second, time.Millisecond
	for _, want := range []Pace{
		{Round: 20 * ms, Facts: s, Scrape: 500 * ms, Roster: 200 * ms, PingTimeout: 400 * ms, DiskHang: 500 * ms},
		{Round: 5 * s, Facts: 30 * s, Scrape: 50 * s, Roster: 3 * s, PingTimeout: s, DiskHang: 10 * s},
	} {
		if got := newPace(Config{Period: fitness.Duration(want.Round), PingTimeout: fitness.Duration(want.PingTimeout)}); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
}
