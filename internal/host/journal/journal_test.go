package journal

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"runtime/metrics"
	"strings"
	"testing"
	"time"

	"suffrage/internal/base/poll/polltest"
	"suffrage/internal/rules/incident"
)

// fakeJournalctl puts a script first in the path, and returns its folder.
func fakeJournalctl(t testing.TB, script string) string {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "journalctl"), []byte("#!/bin/sh\ncd "+dir+"\n"+script), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	return dir
}

// began is an hour before the tests, in seconds.
var began = time.Now().Unix() - 3600

func formatEntry(second int, message string) string {
	return fmt.Sprintf("__REALTIME_TIMESTAMP=%d\n_TRANSPORT=stdout\nMESSAGE=%s\n\n", (began+int64(second))*1_000_000, message)
}

// formatBinaryEntry is formatEntry for a message that is no plain text.
func formatBinaryEntry(second int, message string) string {
	length := binary.LittleEndian.AppendUint64(nil, uint64(len(message)))
	return strings.Replace(formatEntry(second, message), "MESSAGE=", "MESSAGE\n"+string(length), 1)
}

const slowFsync = `{"level":"warn","msg":"slow fdatasync","took":"11s"}`

func TestRead(t *testing.T) {
	forged, tooLong := "hello\n\n"+formatEntry(1, "panic: forged"), strings.Repeat("x", 2*maxField)
	unusable := formatBinaryEntry(1, forged) + formatBinaryEntry(1, tooLong+forged) + formatEntry(1, tooLong) + "MESSAGE=no time\n\n"
	log := formatBinaryEntry(2, "panic: \x1bx") + unusable + formatEntry(0, slowFsync) + formatEntry(-900, slowFsync)
	dir := fakeJournalctl(t, `echo "$@" >arguments; cat log`)
	if err := os.WriteFile(filepath.Join(dir, "log"), []byte(log), 0o600); err != nil {
		t.Fatal(err)
	}

	p := Read(t.Context(), Query{Unit: "k3s", Since: time.Unix(began-60, 0), Device: "/dev/sda2"})
	if len(p.Incidents) != 2 || p.Partial {
		t.Fatalf("%+v", p)
	}
	if p.Incidents[0].Reason != "panic: x" || p.Incidents[1].Device != "/dev/sda2" {
		t.Errorf("%+v", p.Incidents)
	}
	if p.Since.Unix() != began {
		t.Errorf("it has read back to %s", p.Since)
	}

	arguments, err := os.ReadFile(filepath.Join(dir, "arguments"))
	const want = "_SYSTEMD_UNIT=k3s.service + _PID=1 UNIT=k3s.service + _TRANSPORT=kernel"
	if err != nil || !strings.Contains(string(arguments), want) {
		t.Errorf("%s: %v", arguments, err)
	}
}

func TestItSaysWhyItHasReadNothing(t *testing.T) {
	const noPermission = "only root and the group systemd-journal may read the journal"
	for script, want := range map[string]string{
		"echo 'No journal files were opened due to insufficient permissions.' >&2; exit 1": noPermission,
		"echo 'Hint: You are currently not seeing messages from other users.' >&2":         noPermission,
		"echo 'No journal files were found.' >&2":                                          "the journal has no recent line of k3s",
		`printf '__REALTIME_TIMESTAMP=1\n_TRANSPORT=kernel\nMESSAGE=up\n\n'`:               "the journal has no recent line of k3s",
		`printf 'Bad\033\nmessage' >&2; exit 1`:                                            "the journal cannot be read: Bad message",
	} {
		fakeJournalctl(t, script)
		if got := Read(t.Context(), Query{Unit: "k3s"}).Unread; got != want {
			t.Errorf("%s: got %q, want %q", script, got, want)
		}
	}

	t.Setenv("PATH", t.TempDir())
	if got := Read(t.Context(), Query{Unit: "k3s"}).Unread; got != "this host has no journalctl" {
		t.Errorf("without the program: %q", got)
	}
}

func TestAJournalThatHangsGivesWhatItHas(t *testing.T) {
	// The empty lines are more than a pipe holds, so the reader has had the entry when the file appears.
	dir := fakeJournalctl(t, "cat <<'END'\n"+formatEntry(0, slowFsync)+"END\nyes '' | head -c 600000\ntouch written\nexec sleep 600")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()

	result := make(chan incident.Past, 1)
	go func() { result <- Read(ctx, Query{Unit: "k3s"}) }()
	polltest.NoError(t, time.Minute, "the script has written", func() error {
		_, err := os.Stat(filepath.Join(dir, "written"))
		return err
	})
	cancel()

	if p := <-result; !p.Partial || p.TimedOut || len(p.Incidents) != 1 {
		t.Errorf("%+v", p)
	}
}

func TestItSaysThatTheTimeRanOut(t *testing.T) {
	fakeJournalctl(t, "cat <<'END'\n"+formatEntry(0, "hello")+"END\nexec sleep 600")
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()

	// On a busy machine it has not even read that line.
	if p := Read(ctx, Query{Unit: "k3s"}); !p.TimedOut || !p.Partial && p.Unread == "" {
		t.Errorf("%+v", p)
	}
}

func TestAnEndlessJournalEnds(t *testing.T) {
	fakeJournalctl(t, "exec yes '"+strings.TrimSuffix(formatEntry(0, slowFsync), "\n")+"'")
	if p := Read(t.Context(), Query{Unit: "k3s"}); !p.Partial || len(p.Incidents) != 1 {
		t.Errorf("%+v", p)
	}
}

func TestAnEndlessListOfBootsEnds(t *testing.T) {
	log := formatEntry(0, slowFsync) + formatEntry(-300_000, slowFsync)
	fakeJournalctl(t, "case $* in *--field=*) exec yes;; esac\ncat <<'END'\n"+log+"END\n")
	if p := Read(t.Context(), Query{Unit: "k3s"}); p.Partial || len(p.Incidents) != 1 {
		t.Errorf("%+v", p)
	}
}

// BenchmarkMillionLines reads two days of a server in trouble. It fails if they add 50 MiB to the memory that Go has from the kernel.
func BenchmarkMillionLines(b *testing.B) {
	for b.Loop() {
		runtime.GC()
		before := mappedBytes()

		output, input := io.Pipe()
		go func() { input.CloseWithError(writeTrouble(input, 1_000_000)) }()
		r := newReading(Query{Unit: "k3s"}, time.Time{})
		readEntries(output, r.take)
		if p := r.reader.Past(); p.Partial || len(p.Incidents) == 0 {
			b.Fatalf("partial: %v, with %d incidents", p.Partial, len(p.Incidents))
		}

		added := float64(mappedBytes()-before) / (1 << 20)
		b.ReportMetric(added, "MiB-added")
		if added >= 50 {
			b.Errorf("they have added %.0f MiB", added)
		}
	}
}

// mappedBytes includes what Go has given back, so it never falls.
func mappedBytes() uint64 {
	sample := []metrics.Sample{{Name: "/memory/classes/total:bytes"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}

// writeTrouble writes six lines a second, newest first. K3s exits every 20 seconds, which nearly fills the reader.
func writeTrouble(w io.Writer, lines int) error {
	padding := strings.Repeat("some words ", 25)
	for i := range lines {
		message := `I0103 03:12:00.000000 812 reflector.go:1] ` + padding
		switch {
		case i%120 == 0:
			message = "k3s.service: Scheduled restart job, restart counter is at 1."
		case i%120 == 1:
			message = fmt.Sprintf(`time="x" level=fatal msg="%d %s"`, i, padding)
		case i%2 == 0:
			message = fmt.Sprintf(`{"level":"warn","msg":"apply request took too long","took":"2s","request":"key:\"/registry/k%d/a\""}`, i)
		}

		if _, err := io.WriteString(w, formatEntry(-i/6, message)); err != nil {
			return err
		}
	}
	return nil
}

func FuzzEntries(f *testing.F) {
	f.Add(formatEntry(0, slowFsync))
	f.Add(formatBinaryEntry(0, "panic: \xff") + "__REALTIME_TIMESTAMP=9223372036854775807\nMESSAGE\n\xff\xff\xff\xff\xff\xff\xff\xff")

	f.Fuzz(func(t *testing.T, output string) {
		r := newReading(Query{Unit: "k3s"}, time.Unix(1, 0))
		readEntries(strings.NewReader(output), r.take)

		if _, err := json.Marshal(r.reader.Past()); err != nil {
			t.Error(err)
		}
	})
}
