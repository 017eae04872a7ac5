package agent

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"suffrage/fitness"
	"suffrage/internal/service/agent/reportcheck"
)

// guest is the store of a host whose wall clock can be set. Its own clock is that of the test.
type guest struct {
	*store
	wallAhead time.Duration
}

// play does what a script says, such as "h2 8h, wait 5m, clock 8h": an answer of h2 that shows a pause of 8 h, five
// minutes without answers, and a step of the wall clock. A tick follows each of them.
func (g *guest) play(t *testing.T, script string) {
	t.Helper()
	for step := range strings.SplitSeq(script, ", ") {
		who, text, _ := strings.Cut(step, " ")
		length, err := time.ParseDuration(text)
		if err != nil {
			t.Fatal(err)
		}

		time.Sleep(time.Second)
		switch who {
		case "wait":
			time.Sleep(length)
		case "clock":
			g.wallAhead += length
		default:
			g.recordAnswer(who, length, recordPeriod)
		}
		g.recordWallClock(time.Now().Add(g.wallAhead), recordPeriod)
	}
}

const allAnswer = "h2 0, h3 0, h4 0, "

func TestPausesAreAbsences(t *testing.T) {
	for _, c := range []struct{ name, script, want string }{
		{"two peers", "h2 8h, h3 8h", "stall 8h0m0s"},
		{"all witnesses count it once", "h2 8h, h3 8h, h4 8h, wait 20m, clock 8h", "stall 8h0m0s"},
		{"one peer, then the clock", "h2 8h, wait 20m, clock 8h", "stall 8h0m0s"},
		{"the clock, then one peer", "clock 8h, h2 8h", "stall 8h0m0s"},
		{"a peer that slept for most of it", "h2 8h, h3 1h", "stall 1h0m0s"},
		{"a later witness extends it", "h2 8h, h3 1h, wait 5m, clock 8h", "stall 8h0m0s"},
		{"two nights", "h2 8h, h3 8h, wait 16h, h2 0, h3 0, h2 7h, h3 7h", "stall 8h0m0s, stall 7h0m0s"},
		{"a peer that was cut off for both", "h2 8h, h3 8h, wait 16h, h2 0, h3 0, h2 7h, h3 7h, h4 15h, clock 7h", "stall 8h0m0s, stall 7h0m0s"},
		{"longer than the record", "h2 900h, h3 900h", "stall 48h0m0s"},
		{"the clock is only set", "clock 8h, h2 0, h3 0, clock -8h", ""},
		{"one faulty peer", "h2 8h, h3 0, h2 8h, h2 8h", ""},
		{"a faulty peer cannot extend it", "h2 40h, h3 1m, h4 1m", "stall 1m0s"},
		{"witnesses that are hours apart", "h2 8h, wait 2h, clock 8h", ""},
		{"too short", "h2 8s, h3 8s", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := guest{store: newStore(func() int64 { return time.Now().UnixMicro() })}
				g.play(t, allAnswer+c.script)
				wantAbsences(t, g.store, c.want)
			})
		})
	}
}

func TestRecordAgesDuringAPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		saveFullRecord(t, dir)
		g := guest{store: loadedFile(dir, "", &lines{}).store}
		g.addRing(fitness.Memory, "")
		before := g.report(0)
		g.play(t, allAnswer+"h2 8h, h3 8h")
		after := g.report(0)

		const night = int64(8 * time.Hour / time.Microsecond)
		if moved := before.Series[0].Summaries[5].At - after.Series[0].Summaries[5].At; moved != night {
			t.Errorf("a summary has aged by %d µs", moved)
		}
		older, pause := after.Absences[fitness.MaxAbsences-2], after.Absences[fitness.MaxAbsences-1]
		if !older.To.Before(pause.From) || time.Since(pause.To) > time.Minute {
			t.Errorf("the pause is %+v, and the absence before it %+v", pause, older)
		}
	})
}

// The host is off for 8 h. Then it boots with a clock that is wrong.
func TestSettingTheClockCorrectsAReboot(t *testing.T) {
	for _, c := range []struct {
		name         string
		clockShows   time.Duration // how long the host seems to have been off
		script, want string
	}{
		{"the clock of the shutdown", 0, "clock 8h", "restart 8h0m0s"},
		{"a clock in the past", -9000 * time.Hour, "clock 9008h", "restart 8h0m0s"},
		{"a clock in the past that is set late", -9000 * time.Hour, "wait 5h, clock 9008h, clock 1h", "restart 8h0m0s"},
		{"a clock in the future", 10 * time.Hour, "clock -2h", "restart 8h0m0s"},
		{"two steps", 0, "clock 9h, clock -1h", "restart 8h0m0s"},
		{"a step hours later", 8 * time.Hour, "wait 2h, clock 5h", "restart 8h0m0s"},
		{"a pause, then its step", 8 * time.Hour, "h2 5h, h3 5h, clock 5h", "restart 8h0m0s, stall 5h0m0s"},
		{"a step, then its pause", 8 * time.Hour, "clock 5h, h2 5h", "restart 8h0m0s, stall 5h0m0s"},
	} {
		// A shutdown saves the record. Before a power cut the host has run on since the last save.
		for end, ranOn := range map[string]time.Duration{"shutdown": 0, "power cut": 40 * time.Minute} {
			t.Run(c.name+"/"+end, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					dir := t.TempDir()
					saveStall(t, dir, time.Now().Add(-c.clockShows), ranOn)

					g := guest{store: loadedFile(dir, "b", &lines{}).store}
					g.play(t, allAnswer+c.script)
					wantAbsences(t, g.store, "stall 1s, "+c.want)

					all := g.report(0).Absences
					if awake, want := all[1].From.Sub(all[0].To), ranOn+time.Second; awake != want {
						t.Errorf("the host was awake for %s between the stall and the reboot, want %s", awake, want)
					}
				})
			})
		}
	}
}

func TestProbeFromTheFutureKeepsTheRecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const ahead = 9000 * time.Hour
		dir := t.TempDir()
		saveStall(t, dir, time.Now().Add(ahead), ahead)

		wantAbsences(t, loadedFile(dir, "b", &lines{}).store, "stall 1s, restart 0s")
	})
}

// saveStall leaves the files of an agent that saved a stall a second after its end, and then ran on until its host went off.
func saveStall(t *testing.T, dir string, wentOff time.Time, ranOn time.Duration) {
	t.Helper()
	f, probe := loadedFile(dir, "a", &lines{}), filepath.Join(dir, "wal.probe")
	f.store.record.addAbsence(fitness.Stalled, f.store.now()-2e6, f.store.now()-1e6)
	if err := errors.Join(f.save(), os.WriteFile(probe, nil, 0o600), os.Chtimes(probe, time.Time{}, wentOff)); err != nil {
		t.Fatal(err)
	}

	shiftSavedWallClock(t, f.path, time.Until(wentOff)-ranOn)
}

// shiftSavedWallClock changes the wall clock in a saved record that has no summaries.
func shiftSavedWallClock(t *testing.T, path string, by time.Duration) {
	t.Helper()
	header, _, err := readRecord(path)
	header.Wall += by.Microseconds()

	var packed bytes.Buffer
	packer := gzip.NewWriter(&packed)
	if err := errors.Join(err, json.NewEncoder(packer).Encode(header), packer.Close()); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, packed.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
}

// A controller refuses a whole report for one impossible time.
func TestLostTimeKeepsTheReportValid(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		now := time.Now().UnixMicro()
		s := newStore(func() int64 { return now })
		s.addRing(fitness.Memory, "")
		key := seriesKey{fitness.Memory, ""}
		hours := func(name string) time.Duration {
			return time.Duration(rapid.IntRange(-60, 60).Draw(t, name)) * time.Hour
		}

		measured := hours("outage").Microseconds()
		recorded := min(max(0, measured), recordAge(recordPeriod).Microseconds())
		s.record.summaries[key] = []fitness.Summary{{At: now - recorded}}
		s.record.addAbsence(fitness.Stalled, now-recorded-1e7, now-recorded-1)
		s.addRestart(now-recorded, now)
		s.lost.reboot = &reboot{endedAt: now, correctUntil: now + clockSetWithin, measured: measured, recorded: recorded}

		var wallAhead time.Duration
		for range 30 {
			now += rapid.Int64Range(1, 600e6).Draw(t, "wait")
			s.record.summaries[key] = append(s.record.summaries[key], fitness.Summary{At: now})
			if peer := rapid.SampledFrom([]string{ownClock, "h2", "h3"}).Draw(t, "witness"); peer == ownClock {
				wallAhead += hours("step")
				s.recordWallClock(time.UnixMicro(now).Add(wallAhead), recordPeriod)
			} else {
				s.recordAnswer(peer, max(0, hours("pause")), recordPeriod)
			}

			r := s.report(0)
			if reason := cmp.Or(reportcheck.SeriesProblem(&r.Series[0], &r, "h1", 0), reportcheck.AbsencesProblem(r.Absences, r.Now)); reason != "" {
				t.Fatal(reason)
			}
		}
	})
}
