package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"suffrage/fitness"
	"suffrage/internal/rules/retention"
	"suffrage/snapshots"
)

const (
	keep      = 3
	kept      = keep + 1 // with an older proven one
	bucketURL = "https://s3.example.org/b"
	week      = 7 * 24 * time.Hour
)

var errBroken = errors.New("broken")

// shelf is a Destination in memory. before may fail each call.
type shelf struct {
	files   map[string][]byte
	before  func(call string) error
	garbles bool
	reads   int
}

func (s *shelf) Put(_ context.Context, p snapshots.Parcel, r io.ReaderAt) (string, error) {
	data, err := io.ReadAll(io.NewSectionReader(r, 0, p.Size))
	if err := errors.Join(err, s.before("put")); err != nil {
		return "", err
	}
	if s.garbles {
		data[0]++
	}
	s.files[p.Name] = data
	return "", s.before("put done")
}

func (s *shelf) Hash(context.Context, string) (string, error) { return "", nil }

func (s *shelf) Get(_ context.Context, name string) (io.ReadCloser, int64, error) {
	if err := s.before("get"); err != nil {
		return nil, 0, err
	}
	if s.reads++; s.files[name] == nil {
		return nil, 0, errNoCopy
	}
	return io.NopCloser(bytes.NewReader(s.files[name])), int64(len(s.files[name])), nil
}

func (s *shelf) Remove(_ context.Context, p snapshots.Parcel) error {
	if err := s.before("remove"); err != nil {
		return err
	}
	delete(s.files, p.Name)
	return s.before("remove done")
}

func (s *shelf) List(context.Context) (files []snapshots.File, err error) {
	for name := range s.files {
		files = append(files, snapshots.File{Path: name})
	}
	return files, s.before("list")
}

func (s *shelf) names() []string { return slices.Sorted(maps.Keys(s.files)) }

func works(string) error { return nil }
func fails(string) error { return errBroken }

// lab is h1 with two other hosts and a bucket.
type lab struct {
	*Worker
	t                          *testing.T
	h2, h3, bucket             *shelf
	saves, drills              int
	saveErr, sealErr, drillErr error
	keyless                    bool
	left                       []string // the places that are gone
	laptops                    []string
	size                       int64
}

func newLab(t *testing.T) *lab {
	l := &lab{t: t}
	for _, s := range []**shelf{&l.h2, &l.h3, &l.bucket} {
		*s = &shelf{files: map[string][]byte{}, before: works}
	}
	dir := t.TempDir()
	empty := &Disk{dir: dir, measure: func() (usage, error) { return usage{total: 1 << 40, free: 1 << 40}, nil }}
	l.Worker = NewWorker(Options{
		Host: "h1", Dir: dir, Disk: empty, Keep: keep, Log: slog.New(slog.DiscardHandler),
		Keys: func() (string, bool) { return "digest", !l.keyless },
		Save: func(context.Context, snapshots.Archive, retention.Kind, func(int64) error) (snapshots.Saved, error) {
			l.saves++
			return snapshots.Saved{Time: time.Now().Truncate(time.Second), Host: "h1", Path: l.Dir, Facts: snapshots.Facts{Size: l.size, Content: snapshots.Content{Revision: int64(l.saves)}}}, l.saveErr
		},
		PredictDoubt: func(context.Context, snapshots.Archive) (string, error) { return "", nil },
		Seal: func(_ context.Context, s snapshots.Saved, w io.Writer) (snapshots.Doubt, error) {
			_, err := fmt.Fprint(w, "bundle ", s.Revision)
			return s.Doubt, errors.Join(err, l.sealErr)
		},
		Places: func() ([]Place, error) {
			all := []Place{{"h2", l.h2}, {"h3", l.h3}, {bucketURL, l.bucket}}
			return slices.DeleteFunc(all, func(p Place) bool { return slices.Contains(l.left, p.Name) }), nil
		},
		StaysOn:      func(_ context.Context, host string) bool { return !slices.Contains(l.laptops, host) },
		FormerVoters: func(context.Context) []string { return nil },
		Held:         func(context.Context) ([]string, error) { return nil, nil },
		Sent:         func(context.Context, snapshots.Saved) {},
		Drill:        func(context.Context, string, string) error { l.drills++; return l.drillErr },
	})
	return l
}

// pass runs the schedule for some days, with a restart of the agent before each snapshot.
func (l *lab) pass(days float64) {
	for range int(2 * days) {
		l.Worker = NewWorker(l.Options)
		_ = l.Scheduled(l.t.Context()) // the facts have the error
		l.run(12 * time.Hour)
	}
}

func (l *lab) run(d time.Duration) {
	ctx, cancel := context.WithTimeout(l.t.Context(), d)
	defer cancel()
	_ = l.Run(ctx) // it ends with the context
}

func (l *lab) failed(want string) {
	l.t.Helper()
	if got := NewWorker(l.Options).Facts().Failed; !strings.Contains(got, want) || want == "" && got != "" {
		l.t.Errorf("after a restart the failure is %q, want %q", got, want)
	}
}

func TestRetentionAndWeeklyProof(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		l.bucket.files["somebody's"] = []byte("x")
		l.pass(7.5)
		f := l.Facts()
		if len(l.h2.files) != keep || len(l.h3.files) != 0 || len(l.bucket.files) != keep+1 || !slices.Equal(f.Places, []string{"h2", bucketURL}) {
			t.Errorf("h2 has %v, h3 %v, the bucket %v; facts %+v", l.h2.names(), l.h3.names(), l.bucket.names(), f)
		}
		if age := time.Since(time.UnixMicro(f.Proven)); l.drills != 2 || age != 12*time.Hour || f.Sent != f.Proven {
			t.Errorf("%d drills, the last %v ago; want one at first and one after a week", l.drills, age)
		}
		if want := l.saves + keep; l.h2.reads != want || l.bucket.reads != want {
			t.Errorf("%d and %d reads, want %d: each new copy, and the older ones for the proof", l.h2.reads, l.bucket.reads, want)
		}
		l.failed("")
	})
}

func TestFailuresCostNoCopy(t *testing.T) {
	for want, spoil := range map[string]func(*lab){
		"no snapshot was saved: broken": func(l *lab) { l.saveErr = errBroken },
		"has no room for it":            func(l *lab) { l.size = 1 << 60 },
		"no bundle was made: broken":    func(l *lab) { l.sealErr = errBroken },
		"not sent to h3: broken; not sent to " + bucketURL: func(l *lab) {
			for _, s := range []*shelf{l.h2, l.h3, l.bucket} {
				s.before = func(call string) error { return map[string]error{"put": errBroken}[call] }
			}
		},
		"differs from what was sent": func(l *lab) { l.h2.garbles, l.h3.garbles, l.bucket.garbles = true, true, true },
	} {
		synctest.Test(t, func(t *testing.T) {
			l := newLab(t)
			l.pass(2)
			before, facts := l.h2.names(), l.Facts()
			spoil(l)
			l.pass(2)
			l.failed(want)
			for _, name := range before {
				if l.h2.files[name] == nil || l.bucket.files[name] == nil {
					t.Errorf("%s: %s is gone", want, name)
				}
			}
			if f := l.Facts(); f.Sent != facts.Sent || f.Proven != facts.Proven {
				t.Errorf("%s: the facts went from %+v to %+v", want, facts, f)
			}
			l.saveErr, l.sealErr, l.size = nil, nil, 0
			for _, s := range []*shelf{l.h2, l.h3, l.bucket} {
				s.before, s.garbles = works, false
			}
			l.pass(1.5)
			l.failed("")
			if len(l.h2.files) != kept || len(l.h3.files) != 0 || len(l.bucket.files) != kept || len(l.state.Copies) != 2*kept {
				t.Errorf("%s: afterwards h2 has %v, h3 %v, the bucket %v", want, l.h2.names(), l.h3.names(), l.bucket.names())
			}
		})
	}
}

func TestAnotherHostStandsIn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		l.pass(2)
		l.h2.before = fails
		l.pass(1)
		l.failed("")
		l.h2.before = works
		l.pass(0.5)
		if len(l.h3.files) != 2 || len(l.h2.files) != 2 {
			t.Errorf("h2 has %v, h3 %v; want the proven one, and the newest %d between them", l.h2.names(), l.h3.names(), keep)
		}
	})
}

func TestLaptopIsTriedLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		l.laptops = []string{"h2"}
		l.pass(0.5)
		l.wantBackup("h3 stays on", 1, "h3", bucketURL)
		l.h3.before = fails
		l.pass(0.5)
		l.wantBackup("only the laptop takes it", 2, "h2", bucketURL)
	})
}

func TestStaysOn(t *testing.T) {
	for _, c := range []struct {
		link   fitness.LinkClass
		absent time.Duration
		want   bool
	}{
		{fitness.Wired, 3 * time.Minute, true}, // a reboot
		{fitness.Virtual, 0, true},
		{fitness.Wired, 8 * time.Hour, false}, // a laptop in its dock
		{fitness.Wifi, 0, false},
		{fitness.Cellular, 0, false},
	} {
		r := fitness.Report{Facts: fitness.Facts{Link: fitness.Link{Class: c.link}}, Absences: []fitness.Absence{{To: time.Time{}.Add(c.absent)}}}
		if got := staysOn(r); got != c.want {
			t.Errorf("%s, absent for %v: got %t", c.link, c.absent, got)
		}
	}
}

func TestProofFindsDamage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		l.pass(7)
		names := l.h2.names()[1:] // after the proven one
		l.h2.files[names[2]][0]++
		delete(l.bucket.files, names[1])
		l.pass(0.5)
		l.failed("")
		l.wantLost(bucketURL, names[1])
		l.wantLost("h2", names[2])
		if l.h2.files[names[0]] == nil || l.bucket.files[names[0]] == nil {
			t.Error("a lost copy was counted, and the oldest one removed")
		}
		l.pass(0.5)
		l.failed("")

		proven := l.Facts().Proven
		l.drillErr = errBroken
		time.Sleep(week)
		l.pass(0.5)
		l.failed("the snapshot was not proven: broken")
		if l.Facts().Proven != proven {
			t.Error("a failed drill counts as a proof")
		}
		l.drillErr = nil
		l.Worker = NewWorker(l.Options)
		l.run(time.Hour) // it needs no new snapshot
		l.failed("")
	})
}

func TestFormerVoterReadsItsCopiesBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		l.pass(1.5)
		names, facts := l.h2.names(), l.Facts()
		l.saveErr, l.bucket.before, l.h2.reads, l.bucket.reads = snapshots.ErrNoVote, fails, 0, 0
		delete(l.h2.files, names[0])
		l.h2.files[names[1]][0]++
		l.h2.files[names[2]][0]++
		l.pass(6) // the oldest copy is due, and its owner has deleted it
		l.failed("")
		l.pass(0.5)
		l.failed("")
		l.wantLost("h2", names[1])
		l.pass(0.5)
		l.failed("the old copy " + names[2] + " at h2 is damaged")
		l.bucket.before = works
		l.pass(0.5)
		l.failed("")
		if l.h2.reads != keep || l.bucket.reads != keep || len(l.bucket.files) != keep || l.Facts().Proven != facts.Proven {
			t.Errorf("%d and %d reads, want each copy once; the bucket has %v; facts %+v", l.h2.reads, l.bucket.reads, l.bucket.names(), l.Facts())
		}
	})
}

// The agent dies before and after each call of a destination. Its successor has only the disk.
func TestCrashAtEveryCall(t *testing.T) {
	for at, crashed := 1, true; crashed; at++ {
		synctest.Test(t, func(t *testing.T) {
			l := newLab(t)
			l.pass(1.5)
			var disk []byte
			calls := 0
			l.h2.before = func(call string) error {
				if call == "list" { // it changes nothing, and comes each minute
					return nil
				}
				if calls++; calls == at {
					disk, _ = os.ReadFile(stateFile(l.Dir))
				}
				if calls >= at {
					return errBroken
				}
				return nil
			}
			l.h3.before, l.bucket.before = l.h2.before, l.h2.before
			l.pass(0.5)
			if crashed = disk != nil; !crashed {
				return
			}
			if len(l.h2.files) < keep || len(l.bucket.files) < keep {
				t.Errorf("crash %d left %v and %v", at, l.h2.names(), l.bucket.names())
			}
			if err := os.WriteFile(stateFile(l.Dir), disk, 0o600); err != nil {
				t.Fatal(err)
			}
			l.h2.before, l.h3.before, l.bucket.before = works, works, works
			l.Worker = NewWorker(l.Options)
			l.run(time.Hour)
			l.failed("")
			if names := l.h2.names(); len(names) != kept || !slices.Equal(names, l.bucket.names()) || names[kept-1] != l.bundleName() {
				t.Errorf("after crash %d h2 has %v, the bucket %v", at, names, l.bucket.names())
			}
		})
	}
}

func TestNow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		l.keyless = true
		l.pass(0.5)
		_, err := l.Now(t.Context())
		if err == nil || !strings.Contains(err.Error(), "has no public key") || l.Facts() != nil || len(l.h2.files) > 0 {
			t.Errorf("without a key: %v, %+v", err, l.Facts())
		}
		if _, err := os.Stat(stateFile(l.Dir)); err == nil {
			t.Error("a host without a key has a file of receipts")
		}
		l.keyless, l.saves, l.bucket.before = false, 0, fails
		for range 2 * keep {
			if f, err := l.Now(t.Context()); err != nil || f.Failed == "" || l.saves != 1 {
				t.Fatalf("%+v, %v, after %d snapshots; a retry needs no new one", f, err, l.saves)
			}
			time.Sleep(time.Minute)
		}
		l.bucket.before = works
		if f, err := l.Now(t.Context()); err != nil || f.Failed != "" || len(f.Places) != 2 || f.Proven != time.Now().UnixMicro() {
			t.Errorf("%+v, %v", f, err)
		}
		l.bucket.before = fails
		l.pass(0.5)
		l.saveErr = snapshots.ErrNoVote
		l.pass(0.5)
		l.failed("") // the voters have taken over
	})
}
