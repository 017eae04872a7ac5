package journal

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"suffrage/membership/host"
)

// journalFiles writes real journal files, and lets the real journalctl read only those.
type journalFiles struct {
	testing.TB
	dir, writer string
	now         time.Time
	files       int

	// export has the entries of the next file, in systemd's export format.
	export strings.Builder
	boot   int
	// at is the true time, and booted that of the boot. The host's clock is wrong by offset.
	at, booted time.Time
	offset     time.Duration
}

func newJournalFiles(t testing.TB) *journalFiles {
	j := &journalFiles{TB: t, now: time.Now().Truncate(time.Second)}
	for _, name := range []string{"systemd-journal-remote", "/usr/lib/systemd/systemd-journal-remote", "/lib/systemd/systemd-journal-remote"} {
		if path, err := exec.LookPath(name); err == nil {
			j.writer = path
			break
		}
	}
	journalctl, err := exec.LookPath("journalctl")
	if err != nil || j.writer == "" {
		t.Skip("it needs journalctl and systemd-journal-remote")
	}

	j.dir = fakeJournalctl(t, "exec "+journalctl+` --directory="$PWD" "$@"`)
	return j
}

// log adds a line a second after the previous one. fields say who wrote it.
func (j *journalFiles) log(fields, message string) {
	j.at = j.at.Add(time.Second)
	fmt.Fprintf(&j.export, "__REALTIME_TIMESTAMP=%d\n__MONOTONIC_TIMESTAMP=%d\n_BOOT_ID=%032x\n%s\nMESSAGE=%s\n\n",
		j.at.Add(j.offset).UnixMicro(), j.at.Sub(j.booted).Microseconds(), j.boot, fields, message)
}

func (j *journalFiles) kernel(message string)  { j.log("_TRANSPORT=kernel", message) }
func (j *journalFiles) systemd(message string) { j.log("_PID=1\nUNIT=k3s.service", message) }
func (j *journalFiles) k3s(message string)     { j.log("_PID=812\n_SYSTEMD_UNIT=k3s.service", message) }

// goTo lets time pass until so long ago.
func (j *journalFiles) goTo(ago time.Duration) { j.at = j.now.Add(-ago) }

// bootIn1970 boots a host without a battery, and starts K3s. Its clock stays wrong until setClock.
func (j *journalFiles) bootIn1970(ago time.Duration) {
	j.goTo(ago)
	j.boot, j.booted, j.offset = j.boot+1, j.at, time.Unix(0, 0).Sub(j.at)
	j.kernel("Linux version 6.1.0")
	j.start()
}

func (j *journalFiles) setClock() {
	j.offset = 0
	j.k3s("The clock is right")
}

func (j *journalFiles) start() {
	j.systemd("Starting k3s.service - Lightweight Kubernetes...")
	j.systemd("Started k3s.service - Lightweight Kubernetes.")
}

// crash has its fatal line a second later.
func (j *journalFiles) crash(reason string) {
	j.k3s(`time="x" level=fatal msg=` + reason)
	j.systemd("k3s.service: Main process exited, code=exited, status=1/FAILURE")
	j.systemd("k3s.service: Scheduled restart job, restart counter is at 1.")
	j.start()
}

func (j *journalFiles) shutDown() {
	j.systemd("Stopping k3s.service - Lightweight Kubernetes...")
	j.systemd("Stopped k3s.service - Lightweight Kubernetes.")
}

// endFile writes the entries so far. Each file has its own sequence numbers, as after a power cut.
func (j *journalFiles) endFile() {
	j.files++
	write := exec.Command(j.writer, "--split-mode=none", "--output="+filepath.Join(j.dir, fmt.Sprint(j.files, ".journal")), "-")
	write.Stdin = strings.NewReader(j.export.String())
	if said, err := write.CombinedOutput(); err != nil {
		j.Fatalf("%v: %s", err, said)
	}
	j.export.Reset()
}

// expect compares the incidents, the newest first. Each is its kind, its reason or count, and its age.
func (j *journalFiles) expect(q Query, want ...string) {
	j.Helper()
	q.Unit = "k3s"
	past := Read(j.Context(), q)

	var got []string
	for _, i := range past.Incidents {
		got = append(got, fmt.Sprintf("%s %s×%d %s", i.Kind, i.Reason, i.Count, j.now.Sub(i.Time).Round(time.Minute)))
	}
	if !slices.Equal(got, want) || past.Partial || past.Unread != "" {
		j.Errorf("got  %q (partial: %t, unread: %q)\nwant %q", got, past.Partial, past.Unread, want)
	}
}

func TestBootsThatBeginIn1970AreReadWhole(t *testing.T) {
	// A digit names the boots after which a new file begins.
	for _, splits := range []string{"", "1", "2", "12", "13", "23", "123"} {
		t.Run("new files after "+splits, func(t *testing.T) {
			j := newJournalFiles(t)
			endBoot := func() {
				if strings.Contains(splits, fmt.Sprint(j.boot)) {
					j.endFile()
				}
			}

			j.bootIn1970(100 * time.Hour)
			j.setClock()
			j.crash("too-old")
			j.goTo(30 * time.Hour)
			j.crash("first")
			j.shutDown()
			endBoot()

			// Two power cuts follow.
			j.bootIn1970(20 * time.Hour)
			j.setClock()
			j.crash("second")
			endBoot()

			j.bootIn1970(10 * time.Hour)
			j.crash("before-the-clock")
			j.setClock()
			endBoot()

			j.bootIn1970(time.Hour)
			j.crash("last")
			j.setClock()
			j.endFile()

			j.expect(Query{},
				"exit last×1 1h0m0s", "host-down ×2 20h0m0s", "exit before-the-clock×1 10h0m0s", "exit second×1 20h0m0s", "exit first×1 30h0m0s")
		})
	}
}

func TestAClockThatStepsBackLosesNoLine(t *testing.T) {
	for _, c := range []struct {
		why            string
		before, during time.Duration
	}{
		{"it was three hours ahead", 3 * time.Hour, 0},
		{"it was in 2020 for a while", 0, -7 * 365 * 24 * time.Hour},
	} {
		t.Run(c.why, func(t *testing.T) {
			j := newJournalFiles(t)
			j.bootIn1970(5 * time.Hour)
			j.offset = c.before
			j.goTo(time.Hour)
			j.crash("before")

			// journald begins a new file when the clock steps back.
			j.endFile()
			j.offset = c.during
			j.goTo(40 * time.Minute)
			j.crash("during")

			j.setClock()
			j.goTo(20 * time.Minute)
			j.crash("after")
			j.endFile()

			want := []string{"exit after×1 20m0s", "exit during×1 40m0s", "exit before×1 1h0m0s"}
			j.expect(Query{}, want...)
			j.expect(Query{Since: j.now.Add(-50 * time.Minute)}, want[:2]...)
		})
	}
}

func TestASleepMovesNoLine(t *testing.T) {
	j := newJournalFiles(t)
	j.bootIn1970(10 * time.Hour)
	j.setClock()
	j.goTo(9 * time.Hour)
	j.crash("evening")

	j.booted = j.booted.Add(8 * time.Hour)
	j.goTo(30 * time.Minute)
	j.kernel("PM: suspend exit")
	j.endFile()

	j.expect(Query{}, "exit evening×1 9h0m0s")
}

func TestTheKernelIsJudgedByPriorityAndUptime(t *testing.T) {
	j := newJournalFiles(t)
	j.bootIn1970(10 * time.Hour)
	j.log("_TRANSPORT=kernel\nPRIORITY=3", "noise")
	j.setClock()

	j.goTo(5 * time.Hour)
	j.log("_TRANSPORT=kernel\nPRIORITY=4", "warning")
	j.log("_TRANSPORT=kernel\nPRIORITY=3", "error")
	j.endFile()

	j.expect(Query{}, "kernel-trouble error×1 5h0m0s")
}

func TestTheLogOfAUnitHasItsNewestLines(t *testing.T) {
	j := newJournalFiles(t)
	j.bootIn1970(time.Hour)
	j.setClock()
	for n := 1; n <= 600; n++ {
		j.k3s(fmt.Sprint("line ", n))
	}
	j.endFile()

	for since, first := range map[time.Time]int{j.now.Add(-time.Hour): 101, j.at.Add(-9 * time.Second): 591} {
		log, err := Unit{host.Systemd{Name: "k3s.service"}}.Log(t.Context(), since)
		if err != nil || !strings.HasPrefix(log, fmt.Sprintf("line %d\n", first)) || !strings.HasSuffix(log, "line 599\nline 600\n") {
			t.Errorf("want the lines %d to 600, got %.30q … %q: %v", first, log, log[max(len(log)-30, 0):], err)
		}
	}
}
