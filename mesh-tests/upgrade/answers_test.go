package upgrade

import (
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"suffrage/internal/demo"
)

// The commands that only read. The answers to stored are about what was written down, and
// stay. Those to live change all the time: both programs are asked at once, for the keys.
var (
	stored = []string{"host list", "operations list", "mode", "target", "snapshot list --verify", "config check", "identity show --dir DIR", "identity check --dir DIR"}
	live   = []string{"status", "explain h1", "plan", "qualify", "report RECORDS", "operations show NEWEST", "config example", "standby check"}
)

// answer is what a command says on h1.
type answer struct {
	values []any
	failed bool
}

// answers are those of a program, by command.
func (f *fleet) answers(program string, commands []string) map[string]answer {
	f.t.Helper()
	h := f.Node("h1")
	ops, err := f.Operations(f.t.Context())
	f.do(err)
	what := strings.NewReplacer("DIR", h.Dir, "RECORDS", strings.Join(f.records(), " "), "NEWEST", ops[0].ID)
	out := map[string]answer{}
	for _, command := range commands {
		line := append([]string{program}, strings.Fields(what.Replace(command))...)
		said, err := h.Run(f.t.Context(), append(line, "-o", "json", "--config", filepath.Join(h.Dir, demo.ConfigFile))...)
		a := answer{failed: err != nil}
		for d := json.NewDecoder(strings.NewReader(said)); d.More(); {
			var v any
			f.do(d.Decode(&v))
			a.values = append(a.values, v)
		}
		if len(a.values) == 0 {
			f.t.Errorf("no answer: %v", err)
		}
		out[command] = a
	}
	return out
}

// records are the directories of the controllers that have led.
func (f *fleet) records() []string {
	f.t.Helper()
	dirs, err := filepath.Glob(filepath.Join(filepath.Dir(f.Node("h1").Dir), "*", demo.DataDir, "decisions"))
	f.do(err)
	return dirs
}

// compareStored checks that this tree's program says all that the released one says about stored data.
func (f *fleet) compareStored(old, now map[string]answer) {
	f.t.Helper()
	for _, command := range stored {
		// What a request waits for changes with time.
		for _, change := range lost("", old[command].values, now[command].values, append(texts, "refusals")...) {
			f.t.Errorf("suffrage %s -o json: %s", command, change)
		}
		if old[command].failed != now[command].failed {
			f.t.Errorf("suffrage %s: failed: %t, and %t with the released program", command, now[command].failed, old[command].failed)
		}
	}
}

// compare finds all that the released program answers in the answers of this tree's.
func (f *fleet) compare(old, now map[string]answer) {
	f.t.Helper()
	f.compareStored(old, now)
	// Some keys come and go with the measurements, so each command is retried on its own.
	for _, command := range live {
		f.wait("both programs answer "+command+" with the same keys", func() error {
			old, now := f.answers(f.old, []string{command}), f.answers(f.new, []string{command})
			was, is := map[string]bool{}, map[string]bool{}
			keys(command+" ", old[command].values, was)
			keys(command+" ", now[command].values, is)
			maps.DeleteFunc(was, func(key string, _ bool) bool { return is[key] || gone[key] != "" })
			missing := slices.Sorted(maps.Keys(was))
			if old[command].failed != now[command].failed {
				missing = append(missing, command+" fails with one of them")
			}
			if len(missing) > 0 {
				return fmt.Errorf("%q", missing)
			}
			return nil
		})
	}
}

// program is what runs on h1.
type program struct {
	Program, Host, Version string
	Untried                bool
	Since                  time.Time
}

// versions are the programs of h1, as this tree's program tells.
func (f *fleet) versions() map[string]program {
	f.t.Helper()
	h := f.Node("h1")
	said, err := h.Run(f.t.Context(), f.new, "versions", "-o", "json", "--config", filepath.Join(h.Dir, demo.ConfigFile))
	f.do(err)
	var v struct{ Programs []program }
	f.do(json.Unmarshal([]byte(said), &v))
	out := map[string]program{}
	for _, p := range v.Programs {
		if p.Host == "h1" {
			out[p.Program] = p
		}
	}
	return out
}

// triesDryRun has this version decide in dry-run for once.
func (f *fleet) triesDryRun() {
	f.t.Helper()
	if v := f.versions(); !v["suffrage"].Untried || v["suffrage"].Since.IsZero() || v["linux"].Version == "" {
		f.t.Errorf("before it decided in dry-run: %+v", v)
	}
	f.owner("mode", "dry-run", "--by", "anna")
	f.wait("this version has decided in dry-run", func() error {
		if v := f.versions(); v["suffrage"].Untried {
			return fmt.Errorf("%+v", v)
		}
		return nil
	})
	f.owner("mode", "active", "--yes", "--by", "anna")
}

// readsRecords has this tree's program decide again from all inputs that the fleet recorded.
// What it decides is compared in decisions_test.go, where the situations are the same in each run.
func (f *fleet) readsRecords() {
	f.t.Helper()
	out, err := f.Node("h1").Run(f.t.Context(), slices.Concat([]string{f.new, "replay"}, f.records())...)
	f.do(err)
	f.t.Logf("%d recorded decisions read", strings.Count(out, "\n"))
}

// keys are all of a JSON value, each with those that it is below.
func keys(path string, v any, found map[string]bool) {
	switch v := v.(type) {
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(v)) {
			found[path+"."+key] = true
			keys(path+"."+key, v[key], found)
		}
	case []any:
		for _, one := range v {
			keys(path, one, found)
		}
	}
}
