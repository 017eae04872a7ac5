package snapshots

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"suffrage/internal/rules/retention"
)

const (
	monthsKeep = 5
	// mostAutomatic has the scheduled and extra ones, those of operations and upgrades, two of each doubt, and a held one.
	mostAutomatic = 2*monthsKeep + 3 + 10 + 2*2 + 1
)

// months is a host whose snapshots exist only as a list. Each has one byte.
type months struct {
	t     *rapid.T
	files []File
	// history has all that were ever saved, and savedAt the real time of each.
	history []File
	savedAt map[string]time.Duration
	held    []string
	// sacrificed are those that went for lack of space.
	sacrificed map[string]bool

	now, uptime time.Duration
	clock       time.Time
	room        int64
	damaged     bool
}

func isGood(f File) bool      { return f.record.Doubt == "" }
func isAutomatic(f File) bool { return f.State == StateSaved && f.record.Kind != retention.Owner }

func (m *months) has(f File) bool { return slices.Contains(m.files, f) }

func (m *months) delete(short *retention.Shortage) {
	files, backups := inventory(m.files, m.held)
	for _, i := range retention.Decide(backups, retention.Limits{Keep: monthsKeep, Shortage: short}).Delete {
		m.files = slices.DeleteFunc(m.files, func(f File) bool { return f == files[i] })
		m.sacrificed[files[i].Path] = short != nil
		if slices.Contains(m.held, files[i].Path) {
			m.t.Fatalf("%s was held", files[i].Path)
		}
	}
}

func (m *months) save(kind retention.Kind, state string) {
	if lack := int64(len(m.files)) + 1 - m.room; lack > 0 {
		m.delete(&retention.Shortage{For: retention.Backup{Kind: kind}, Needed: lack, Wanted: lack + 2})
		if int64(len(m.files)) >= m.room {
			return
		}
	}
	r := saveRecord{Kind: kind, NoQuorum: rapid.IntRange(0, 19).Draw(m.t, "quorum") == 19, Stamp: nextStamp(m.files, m.uptime)}
	if m.damaged {
		r.Doubt = DataDiffer
	}
	r.Doubt = r.Doubt.OrNoQuorum(r.NoQuorum)
	f := File{Path: fmt.Sprint(kind, len(m.history)), Time: m.clock, Size: 1, State: state, record: r}
	f.Revision = rapid.Int64Range(1, 9).Draw(m.t, "revision") // restores take it anywhere
	m.files, m.history, m.savedAt[f.Path] = append(m.files, f), append(m.history, f), m.now
	if kind == retention.Operation {
		m.held = []string{f.Path}
	}
	m.delete(nil)
}

func (m *months) wait(d time.Duration) {
	m.now, m.uptime, m.clock = m.now+d, m.uptime+d, m.clock.Add(d)
}

func (m *months) check() {
	newerGood, newer, automatic := 0, map[retention.Kind]int{}, 0
	for _, f := range slices.Backward(m.history) {
		kind, mayGo := f.record.Kind, m.sacrificed[f.Path]
		switch {
		case !isAutomatic(f):
			mayGo = false
		case !isGood(f):
			mayGo = true
		case newerGood == 0:
			mayGo = false
		case kind == retention.Scheduled:
			mayGo = mayGo || newer[kind] >= monthsKeep
		case kind == retention.Upgrade:
			mayGo = mayGo || newer[kind] >= 10 || m.now-m.savedAt[f.Path] >= 14*day
		default:
			mayGo = mayGo || newer[kind] >= 3
		}
		has := m.has(f)
		if !has && !mayGo {
			m.t.Fatalf("%s is gone, with %d newer good ones of its kind", f.Path, newer[kind])
		}
		if isAutomatic(f) && isGood(f) {
			newerGood, newer[kind] = newerGood+1, newer[kind]+1
		}
		if has && isAutomatic(f) {
			automatic++
		}
	}
	if automatic > mostAutomatic {
		m.t.Fatalf("%d automatic snapshots stay", automatic)
	}
}

// Whatever happens, the newest good snapshot stays, and the space of the automatic ones is bounded. The schedule's five and
// a young upgrade go only for lack of space. The owner's, bad and foreign files always stay.
func TestRandomMonths(t *testing.T) {
	kinds := []retention.Kind{retention.Extra, retention.Operation, retention.Upgrade}
	rapid.Check(t, func(t *rapid.T) {
		m := &months{t: t, savedAt: map[string]time.Duration{}, sacrificed: map[string]bool{}, clock: noon, room: 1000}
		hasSchedule := rapid.IntRange(0, 4).Draw(t, "schedule") < 4
		for range rapid.IntRange(60, 180).Draw(t, "half days") {
			if m.wait(12 * time.Hour); hasSchedule {
				m.save(retention.Scheduled, StateSaved)
			}
			switch rapid.IntRange(0, 15).Draw(t, "event") {
			case 1, 2:
				kind := rapid.SampledFrom(kinds).Draw(t, "kind")
				for range rapid.IntRange(1, 12).Draw(t, "in a row") {
					m.wait(2 * time.Second)
					m.save(kind, StateSaved)
				}
			case 3:
				m.save(retention.Owner, StateSaved)
			case 4:
				m.save(retention.Scheduled, rapid.SampledFrom([]string{StateBad, StateForeign}).Draw(t, "state"))
			case 5:
				m.damaged = !m.damaged
			case 6:
				m.room = rapid.SampledFrom([]int64{1000, 1000, 0, 2, 6, 20}).Draw(t, "room")
			case 7:
				m.clock = m.clock.AddDate(0, 0, rapid.IntRange(-20_000, 20_000).Draw(t, "jump in days"))
			case 8:
				m.uptime = time.Duration(rapid.IntRange(0, 60).Draw(t, "seconds after a reboot")) * time.Second
				m.now += time.Minute
			case 9:
				m.held = nil
			}
			m.check()
		}
	})
}
