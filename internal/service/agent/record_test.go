package agent

import (
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/poll/polltest"
	"suffrage/internal/service/agent/reportcheck"
	"suffrage/membership"
	"suffrage/membership/host"
)

const recordPeriod = 3 * time.Second

// loadedFile is the record of an agent that starts in dir during a boot.
func loadedFile(dir, boot string, log *lines) *recordFile {
	s := newStore(func() int64 { return time.Now().UnixMicro() })
	f := &recordFile{filepath.Join(dir, recordName), boot, recordPeriod, s, slog.New(slog.NewTextHandler(log, nil))}
	f.load()
	return f
}

// saveFullRecord writes a full record with noisy figures, and returns the size of the file.
func saveFullRecord(t *testing.T, dir string, peers ...string) int64 {
	t.Helper()
	f, noise := loadedFile(dir, "", &lines{}), rand.New(rand.NewPCG(1, 2))
	keys := []seriesKey{{fitness.WALFsync, ""}, {fitness.BackendCommit, ""}, {fitness.Memory, ""}}
	for _, p := range peers {
		keys = append(keys, seriesKey{fitness.RTT, p})
	}
	r, now, window := &f.store.record, f.store.now(), fitness.WindowSize*recordPeriod.Microseconds()
	for _, k := range keys {
		for ago := int64(fitness.RecordSize - 1); ago >= 0; ago-- {
			s := fitness.Summary{At: now - ago*window - noise.Int64N(1e5), Mean: fitness.Figure(noise.IntN(5e4)) / 1e6, Figure: fitness.Figure(noise.IntN(3e5)) / 1e6}
			r.summaries[k] = append(r.summaries[k], s)
		}
	}
	for ago := int64(fitness.MaxAbsences); ago > 0; ago-- {
		r.addAbsence(fitness.Stalled, now-ago*window, now-ago*window+noise.Int64N(6e7))
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := f.save(); err != nil {
		t.Fatal(err)
	}
	info, err := os.Stat(f.path)
	if err != nil {
		t.Fatal(err)
	}
	return info.Size()
}

// wantAbsences compares the absences with a text such as "stall 30s, restart 8h0m0s".
func wantAbsences(t *testing.T, s *store, want string) {
	t.Helper()
	var all []string
	for _, a := range s.report(0).Absences {
		all = append(all, fmt.Sprint(a.Cause, " ", a.To.Sub(a.From)))
	}
	if got := strings.Join(all, ", "); got != want {
		t.Errorf("absences %q, want %q", got, want)
	}
}

func TestSummariesAreBoundedAndIncremental(t *testing.T) {
	s := newStore(ticking())
	g := s.addRing(fitness.WALFsync, "")
	add := func(windows int) {
		for range windows * fitness.WindowSize {
			s.addSample(g, 0.001, 0, fitness.Measured, "")
		}
	}
	add(fitness.RecordSize)
	last := s.report(0).Last
	s.addBound(g, fitness.Bound{Lo: 0.016, Hi: 0.032, N: 500})
	add(2)
	if got := s.report(last).Series[0].Summaries; len(got) != 2 || got[0].Figure != 0.016 || got[1].Figure != 0.001 {
		t.Errorf("new summaries %+v, want one by etcd's histogram and one by the probe", got)
	}
	if n := len(s.report(0).Series[0].Summaries); n != fitness.RecordSize {
		t.Errorf("%d summaries", n)
	}
}

func TestStallsAreAbsences(t *testing.T) {
	w := newWatched()
	tick := func(after time.Duration) {
		w.now += after.Microseconds()
		w.store.recordTick(0, recordPeriod) // the ticker is not late after a sleep
	}
	for _, gap := range []time.Duration{time.Hour, 8 * time.Second, 30 * time.Second, time.Second} {
		tick(gap)
	}
	wantAbsences(t, w.store, "stall 30s")
	tick(48 * time.Hour)
	wantAbsences(t, w.store, "stall 48h0m0s")
}

func TestRestartsOfTheMemberAreAbsences(t *testing.T) {
	for _, c := range []struct {
		verb   membership.Verb
		result host.Result
		want   string
	}{
		{membership.Restart, host.Result{Outcome: host.Done}, "restart 1h0m0s"},
		{membership.Restart, host.Result{Outcome: host.Refused}, "restart 30s, restart 1h0m0s"},
		{membership.SaveSnapshot, host.Result{Outcome: host.Done}, "restart 30s, restart 1h0m0s"},
	} {
		w := newWatched()
		a := &Agent{store: w.store, o: Options{Config: DefaultConfig()}}
		w.page(0, 1000, 500, counts(1, 0))
		a.excuseOrder(c.verb)(c.result)
		w.page(30, 1030, 1020, counts(1, 0))
		w.page(600, 1630, 1020, counts(1, 0))
		w.memberWatcher.forgetMember(w.now + time.Minute.Microseconds())
		w.page(3600, 5230, 5220, counts(1, 0))
		wantAbsences(t, w.store, c.want)
	}
}

func TestRebootsAreAbsences(t *testing.T) {
	for _, c := range []struct {
		name, boot, want string
	}{{"agent only", "a", ""}, {"night", "b", "restart 8h0m0s"}, {"power cut", "b", "restart 7h20m0s"}, {"ordered", "b", ""}, {"unknown boot", "", ""}} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				dir := t.TempDir()
				f := loadedFile(dir, "a", &lines{})
				switch probe := filepath.Join(dir, "wal.probe"); c.name {
				case "ordered":
					(&Agent{store: f.store}).excuseOrder(membership.Reboot)(host.Result{Outcome: host.Done})
				case "power cut":
					if os.WriteFile(probe, nil, 0o600) != nil || os.Chtimes(probe, time.Time{}, time.Now().Add(40*time.Minute)) != nil {
						t.Fatal("cannot write", probe)
					}
				}
				for range 2 { // the second start is one of the agent only
					if err := f.save(); err != nil {
						t.Fatal(err)
					}
					time.Sleep(8 * time.Hour)
					f = loadedFile(dir, c.boot, &lines{})
					wantAbsences(t, f.store, c.want)
				}
			})
		})
	}
}

func TestRecordFromTheFuture(t *testing.T) {
	dir := t.TempDir()
	saveFullRecord(t, dir, "h2")
	synctest.Test(t, func(t *testing.T) { // its clock starts in the year 2000
		s := loadedFile(dir, "", &lines{}).store
		s.addRing(fitness.RTT, "h2")
		r := s.report(0)
		if reason := reportcheck.SeriesProblem(&r.Series[0], &r, "h1", 0) + reportcheck.AbsencesProblem(r.Absences, r.Now); reason != "" {
			t.Error(reason)
		}
		if n := len(r.Series[0].Summaries); n != fitness.RecordSize || len(r.Absences) != fitness.MaxAbsences {
			t.Errorf("%d summaries and %d absences, want all", n, len(r.Absences))
		}
	})
}

func TestDamagedRecordIsIgnored(t *testing.T) {
	pack := func(text string) []byte {
		var b bytes.Buffer
		w := gzip.NewWriter(&b)
		fmt.Fprint(w, text)
		w.Close()
		return b.Bytes()
	}
	good := fmt.Sprintf(`{"version":1,"now":9,"wall":%d,"novel":1} {"signal":"memory","summaries":[{"t":5,"m":1,"f":1}]}`, time.Now().UnixMicro())
	changed := func(old, text string) []byte { return pack(strings.Replace(good, old, text, 1)) }
	flipped := pack(good)
	flipped[len(flipped)-6]++
	for name, data := range map[string][]byte{
		"good": pack(good), "empty": nil, "cut off": pack(good)[:60], "checksum": flipped,
		"huge": make([]byte, maxRecordFile+1), "huge unpacked": pack(good + strings.Repeat(" ", maxRecordFile)),
		"version": changed(`"version":1`, `"version":2`), "negative": changed(`"m":1`, `"m":-1`),
		"after the save": changed(`"t":5`, `"t":10`), "absence": changed(`"novel":1`, `"absences":[{}]`),
	} {
		dir, log, want := t.TempDir(), &lines{}, 0
		if name == "good" {
			want = 1
		}
		if err := os.WriteFile(filepath.Join(dir, recordName), data, 0o600); err != nil {
			t.Fatal(err)
		}
		if n := len(loadedFile(dir, "a", log).store.record.summaries); n != want || log.count("cannot read") != 1-want {
			t.Errorf("%s: %d series, want %d; log: %s", name, n, want, log.text.String())
		}
	}
}

func TestWhenTheRecordIsSaved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, begun := &lines{}, time.Now()
		f := loadedFile(t.TempDir(), "a", log)
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		go f.keepSaving(ctx)
		savedAt := func(sleep, want time.Duration) {
			t.Helper()
			time.Sleep(sleep)
			synctest.Wait()
			h, _, err := readRecord(f.path)
			if got := time.UnixMicro(h.Wall).Sub(begun); err != nil || got != want {
				t.Errorf("last saved at %v (%v), want %v", got, err, want)
			}
		}
		savedAt(59*time.Minute, 0)
		savedAt(2*time.Minute, time.Hour)
		f.store.addRestart(f.store.now(), f.store.now())
		savedAt(9*time.Minute, 65*time.Minute)

		if err := os.RemoveAll(filepath.Dir(f.path)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(3 * time.Hour)
		if err := os.Mkdir(filepath.Dir(f.path), 0o700); err != nil || log.count("cannot save") != 1 {
			t.Errorf("%v; want one warning: %s", err, log.text.String())
		}
		stop()
		savedAt(0, 250*time.Minute)
	})
}

func TestRecordOutlastsTheAgent(t *testing.T) {
	f := newTestFleet(t, "h1", "h2")
	dir := t.TempDir()
	saveFullRecord(t, dir, "h1", "removed")
	for range 2 {
		o := f.options("h2")
		o.Config.Dir, o.Config.Period = dir, fitness.Duration(recordPeriod)
		a := f.start(o)
		polltest.Until(t, time.Minute, "h2 has measured", func() bool { return a.Report(0).Last > 0 })
		r, err := f.client("h1").Pull(t.Context(), "h2", 0)
		if n := len(series(r, fitness.RTT, "h1").Summaries); err != nil || n != fitness.RecordSize || len(r.Absences) != fitness.MaxAbsences {
			t.Fatalf("%d summaries, %d absences, %v; want all", n, len(r.Absences), err)
		}
		if r, err = f.client("h1").Pull(t.Context(), "h2", r.Last); err != nil || series(r, fitness.RTT, "h1").Summaries != nil {
			t.Errorf("the next pull repeats summaries, or fails: %v", err)
		}
		if err := a.stop(); err != nil {
			t.Fatal(err)
		}
	}
	if _, all, err := readRecord(filepath.Join(dir, recordName)); err != nil || slices.ContainsFunc(all, func(l recordLine) bool { return l.Peer == "removed" }) {
		t.Errorf("the file keeps a removed peer, or is unreadable: %v", err)
	}
}

func TestImpossibleRecordsAreRefused(t *testing.T) {
	roster, now := newTestFleet(t, "h1", "h2").load(), honest().Now
	at := time.UnixMicro(now)
	for want, c := range map[string]struct {
		summaries []fitness.Summary
		absences  []fitness.Absence
	}{
		"577 summaries":  {summaries: make([]fitness.Summary, fitness.RecordSize+1)},
		"out of order":   {summaries: []fitness.Summary{{Seq: 1, At: now}, {At: now}}},
		"is not between": {summaries: []fitness.Summary{{At: now + 2*reportcheck.Slack}}},
		"the mean +Inf":  {summaries: []fitness.Summary{{At: now, Mean: fitness.Inf}}},
		"101 absences":   {absences: slices.Repeat([]fitness.Absence{{From: at, To: at, Cause: fitness.Stalled}}, fitness.MaxAbsences+1)},
		"is impossible":  {absences: []fitness.Absence{{From: at, To: at.Add(-time.Second), Cause: fitness.Stalled}}},
	} {
		r := honest()
		r.Series[0].Summaries, r.Absences = c.summaries, c.absences
		if err := reportcheck.Validate(&r, "h2", roster, 0); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
