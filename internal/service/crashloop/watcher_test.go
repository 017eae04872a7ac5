package crashloop

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"suffrage/fitness"
	"suffrage/internal/host/journal"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/internal/rules/incident"
)

// scriptedUnit has a count such as "3", "3s" for a stopped unit, or "?" for one that cannot be read.
type scriptedUnit struct{ count, log string }

func (u *scriptedUnit) Restarts(context.Context) (int, bool, error) {
	digits, stopped := strings.CutSuffix(u.count, "s")
	n, err := strconv.Atoi(digits)
	return n, !stopped, err
}

func (u *scriptedUnit) K3sUnit(context.Context) (k3sconfig.Unit, error) {
	return k3sconfig.Unit{EnvironmentFiles: []string{}}, nil
}

func (u *scriptedUnit) Log(context.Context, time.Time) (string, error) {
	if u.log == "" {
		return "", errors.New("no journal")
	}
	return u.log, nil
}

// Each script has the counts at intervals of 30 s. A "!" marks those at which the unit keeps crashing.
func TestLoopsAreNoticed(t *testing.T) {
	for name, script := range map[string]string{
		"old restarts":           "40 40 41 41",
		"a fast loop, repaired":  "0 5! 10! 10 10",
		"up between the crashes": "0 1 1 1 2 2 2 3! 3! 3! 4! 4! 4! 4! 4! 4! 4",
		"rare crashes":           "0 " + strings.Repeat("1 ", 11) + strings.Repeat("2 ", 11) + "3",
		"stopped by the owner":   "0 5! 9s 9s 9",
		"restarted by the owner": "0 1 2 3! 0",
		"restarted in vain":      "0 9! 4!",
		"unreadable for a time":  "7 ? 7 12!",
	} {
		synctest.Test(t, func(t *testing.T) {
			unit := &scriptedUnit{}
			w := Watcher{Unit: unit, ConfigDir: filepath.Join(t.TempDir(), "config.yaml.d")}
			for i, word := range strings.Fields(script) {
				var want bool
				unit.count, want = strings.CutSuffix(word, "!")
				if got, err := w.Problems(t.Context()); err != nil || (got != nil) != want {
					t.Errorf("%s, at word %d (%s): %v, %v", name, i+1, word, got, err)
				}
				time.Sleep(30 * time.Second)
			}
		})
	}
}

func TestProblemQuotesK3sWithoutSecrets(t *testing.T) {
	const log = `level=fatal msg="token hunter2 is wrong"` + "\n" + `level=error msg="context canceled"`
	for _, c := range []struct{ settings, log, want string }{
		{"token: hunter2", log, "; its last error: token [secret] is wrong"},
		{"token: [hunter2", log, ""},
		{"token: hunter2", "", ""},
	} {
		file := filepath.Join(t.TempDir(), "config.yaml")
		if err := os.WriteFile(file, []byte(c.settings), 0o600); err != nil {
			t.Fatal(err)
		}
		unit := &scriptedUnit{"0", c.log}
		w := Watcher{Unit: unit, Host: "h4", Name: "k3s-agent.service", ConfigDir: file + ".d"}
		if _, err := w.Problems(t.Context()); err != nil {
			t.Fatal(err)
		}
		unit.count = "4"
		want := []fitness.K3sProblem{{Code: "k3s-crashing", FailsStart: true, Text: "k3s-agent keeps crashing on h4 (4 restarts)" + c.want,
			Next: "find the cause on h4: sudo journalctl -e -u k3s-agent"}}
		if got, err := w.Problems(t.Context()); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: got %+v, %v; want %+v", c.settings, got, err, want)
		}
	}
}

func TestExitIsExplainedWithoutSecrets(t *testing.T) {
	file := filepath.Join(t.TempDir(), "config.yaml")
	if err := os.WriteFile(file, []byte("token: hunter2"), 0o600); err != nil {
		t.Fatal(err)
	}

	const noise = `time="2026-03-01T03:12:00Z" level=error msg="a pod is not found"`
	const fatal = `time="2026-03-01T03:12:00Z" level=fatal msg="hunter2 is wrong"`
	for log, want := range map[string]string{noise + "\n" + fatal: "[secret] is wrong", noise: "", "": ""} {
		w := Watcher{Unit: &scriptedUnit{"1", log}, Name: "k3s.service", ConfigDir: file + ".d"}
		if got := w.ExplainExit(t.Context(), time.Now().Add(-time.Minute)); got.Reason != want {
			t.Errorf("%s: got %+v, want %q", log, got, want)
		}
	}
}

func TestNewestExitOfTheJournalCounts(t *testing.T) {
	at := func(minute int64) time.Time { return time.Unix(60*minute, 0) }
	past := incident.Past{Incidents: []incident.Incident{
		{Kind: incident.NoLeader, Until: at(9)}, {Kind: incident.Exit, Until: at(7)}, {Kind: incident.Exit, Until: at(8)},
	}}
	if got := newestExit(past, at(5)); !got.Until.Equal(at(8)) {
		t.Errorf("got %+v", got)
	}
	if got := newestExit(past, at(8)); got.Kind != "" {
		t.Errorf("an old exit was taken: %+v", got)
	}
}

func TestTheJournalIsReadWithoutSecrets(t *testing.T) {
	for settings, want := range map[string]string{"token: hunter2": "[secret] is wrong", "token: [hunter2": "[not shown"} {
		file := filepath.Join(t.TempDir(), "config.yaml")
		if err := os.WriteFile(file, []byte(settings), 0o600); err != nil {
			t.Fatal(err)
		}

		read := func(_ context.Context, q journal.Query) incident.Past {
			return incident.Past{LastError: q.Hide("hunter2 is wrong")}
		}
		w := Watcher{Unit: &scriptedUnit{}, ConfigDir: file + ".d", Journal: read}
		if got := w.ReadJournal(t.Context(), time.Time{}).LastError; !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %q, want %q", settings, got, want)
		}
	}
}
