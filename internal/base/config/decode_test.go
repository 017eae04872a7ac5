package config_test

import (
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"suffrage/fitness"
	"suffrage/internal/base/config"
)

type file struct {
	Mode  string                      `yaml:"mode"`
	Agent agent                       `yaml:"agent"`
	Hosts []host                      `yaml:"hosts"`
	Marks struct{ A, B, C, D, E int } `yaml:"marks"`
	Peers map[string]string           `yaml:"peers"`
	More  agent                       `yaml:"more"`
	Skip  string                      `yaml:"-"`
	Share float64                     `yaml:"share"`
}

type agent struct {
	Period   fitness.Duration `yaml:"period"`
	Listen   string           `yaml:"listen"`
	WalFsync bool             `yaml:"wal_fsync"`
	Count    int8             `yaml:"count"`
	Dir      string           `yaml:"dir"`
}

type host struct {
	Name    string
	Address netip.Addr `yaml:"address"`
	Port    uint16     `yaml:"port,omitempty"`
}

func (f *file) Validate() error {
	var err error
	if f.Agent.Period.Std() > time.Hour {
		err = errors.Join(err, config.Under("agent", config.Problem{Key: "period", Found: f.Agent.Period.String(), Allowed: "10ms to 1h"}))
	}
	for i, h := range f.Hosts {
		if h.Name == "" {
			err = errors.Join(err, config.Problem{Key: fmt.Sprintf("hosts[%d].name", i), Found: "no name", Allowed: "a name"})
		}
	}
	if f.Mode == "act" {
		err = errors.Join(err, errAct)
	}
	return err
}

var errAct = errors.New("acting is not possible yet; set mode: dry-run")

func TestDecodeProblems(t *testing.T) {
	const here = "mode, agent, hosts, marks, peers, more, share"
	const agentKeys = "period, listen, wal_fsync, count, dir"
	for _, tt := range []struct {
		name, in string
		want     []string
	}{
		{"nearest key is named", "agent:\n  perod: 3s\n", []string{
			`f.yaml:2: agent.perod: unknown key; did you mean "period"? known keys here: ` + agentKeys}},
		{"letter case and dashes do not hide the meant key", "agent:\n  wal-Fsync: true\n", []string{
			`f.yaml:2: agent.wal-Fsync: unknown key; did you mean "wal_fsync"? known keys here: ` + agentKeys}},
		{"a far guess is worse than none", "zebra: 1\n", []string{
			`f.yaml:1: zebra: unknown key; known keys here: ` + here}},
		{"a field that is not for the file is unknown", "skip: 1\n", []string{
			`f.yaml:1: skip: unknown key; known keys here: ` + here}},
		{"all problems, in the order of lines", "share: much\nhosts:\n- name: h1\n  address: 100.64.0\n  port: http\nagent:\n  count: 300\n  period: 3\n", []string{
			`f.yaml:1: share: found text "much"; allowed: a number in decimal`,
			`f.yaml:4: hosts[0].address: ParseAddr("100.64.0"): IPv4 address too short`,
			`f.yaml:5: hosts[0].port: found text "http"; allowed: a whole number in decimal`,
			`f.yaml:7: agent.count: found 300; allowed: a whole number from -128 to 127`,
			`f.yaml:8: agent.period: "3" is not a duration; write a number and a unit, such as 250ms, 3s or 5m`}},
		{"one of two equal keys would be lost silently", "mode: a\nmode: b\n", []string{
			`f.yaml:2: mode: key written twice; the first is on line 1, keep one of them`}},
		{"keys where a list is wanted", "hosts:\n  name: h1\n", []string{
			`f.yaml:2: hosts: found keys with values; allowed: a list`}},
		{"text where keys are wanted", "agent: fast\n", []string{
			`f.yaml:1: agent: found text "fast"; allowed: keys with values`}},
		{"list at the top", "- a\n", []string{`f.yaml:1: found a list; allowed: keys with values`}},
		{"an item without a value", "hosts:\n-\n", []string{`f.yaml:2: hosts[0].name: found no name; allowed: a name`}},
		{"a misspelt key without a value", "mod:\n", []string{`f.yaml:1: mod: unknown key; did you mean "mode"? known keys here: ` + here}},
		{"true is no text", "mode: true\n", []string{
			`f.yaml:1: mode: found true; allowed: text (in quotes if it reads as something else)`}},
		{"a word that is no switch", "agent: {wal_fsync: maybe}\n", []string{
			`f.yaml:1: agent.wal_fsync: found text "maybe"; allowed: true or false`}},
		{"010 is eight to YAML and ten to a person", "marks: {a: 010, b: 0x1f, c: 1.5, d: \"010\", e: 1_000}\n", []string{
			`f.yaml:1: marks.a: found 010; allowed: a whole number in decimal`,
			`f.yaml:1: marks.b: found 0x1f; allowed: a whole number in decimal`,
			`f.yaml:1: marks.c: found 1.5; allowed: a whole number in decimal`,
			`f.yaml:1: marks.d: found 010; allowed: a whole number in decimal`,
			`f.yaml:1: marks.e: found 1_000; allowed: a whole number in decimal`}},
		{"numbers that are none", "share: .nan\n", []string{`f.yaml:1: share: found .nan; allowed: a number in decimal`}},
		{"negative port", "hosts: [{name: h, port: -1}]\n", []string{
			`f.yaml:1: hosts[0].port: found -1; allowed: a whole number from 0 to 65535`}},
		{"anchors and aliases", "agent: &a {period: 3s}\nmore: *a\n", []string{
			`f.yaml:1: agent: found an anchor (&a); allowed: the value without it; write values out where they are used`,
			`f.yaml:2: more: found an alias (*a); allowed: the value itself, written out`}},
		{"merge key", "agent:\n  <<: {period: 3s}\n", []string{
			`f.yaml:2: agent: found a key that is not plain text; allowed: plain text as keys (no merge key <<, no anchor, alias or tag)`}},
		{"tags", "mode: !!str 3\n", []string{`f.yaml:1: mode: found a tag ("!!str"); allowed: the value without it`}},
		{"two documents", "mode: a\n---\nmode: b\n", []string{
			`f.yaml:2: found a second document (---); allowed: one document in a file`}},
		{"not YAML", "mode: a: b\n", []string{`f.yaml:1: not YAML: mapping values are not allowed in this context`}},
		{"not YAML further down", "mode: a\nagent: [\n", []string{`f.yaml:2: not YAML: did not find expected node content`}},
		{"not text", "mode: a\nagent: \xff\n", []string{`f.yaml:2: found bytes that are not text; allowed: UTF-8 text without control characters`}},
		{"a tab", "mode: a\nagent:\n\tperiod: 3s\n", []string{`f.yaml:3: found a tab in front of the text; allowed: spaces`}},
		{"a tab behind a dash", "hosts:\n-\tname: h1\n\taddress: x\n", []string{`f.yaml:2: found a tab in front of the text; allowed: spaces`}},
		{"a no-break space in front", "agent:\n \u00a0period: 3s\n", []string{`f.yaml:2: found a no-break space; allowed: ordinary spaces`}},
		{"a no-break space behind a colon", "mode: a\nshare:\u00a01\n", []string{`f.yaml:2: found a no-break space; allowed: ordinary spaces`}},
		{"keys that would garble the path", "agent:\n  \"a.b\\n\": 1\n", []string{
			`f.yaml:2: agent."a.b\n": unknown key; known keys here: ` + agentKeys}},
		{"a name without a value", "peers:\n  h1:\n  h1: b\n", []string{
			`f.yaml:2: peers.h1: found no value; allowed: text (in quotes if it reads as something else)`,
			`f.yaml:3: peers.h1: key written twice; the first is on line 2, keep one of them`}},
		{"the judge's problems get their line", "hosts:\n- name: h1\n- port: 1\nagent:\n  listen: x\n  period: 2h\nmode: act\n", []string{
			`f.yaml: acting is not possible yet; set mode: dry-run`,
			`f.yaml:3: hosts[1].name: found no name; allowed: a name`,
			`f.yaml:6: agent.period: found 2h0m0s; allowed: 10ms to 1h`}},
		{"nothing is judged before it reads cleanly", "hosts:\n- nam: h1\n", []string{
			`f.yaml:2: hosts[0].nam: unknown key; did you mean "name"? known keys here: name, address, port`}},
		{"long values are cut", "agent: {count: " + strings.Repeat("x", 999) + "}\nhosts: [{name: h, address: " + strings.Repeat("1", 999) + "}]", []string{
			`f.yaml:1: agent.count: found text "` + strings.Repeat("x", 64) + `…"; allowed: a whole number in decimal`,
			`f.yaml:2: hosts[0].address: found text of 999 bytes; allowed: at most 512 bytes`}},
		{"too large", strings.Repeat("#", config.MaxSize+1), []string{`f.yaml: found more than 1 MiB; allowed: at most 1 MiB`}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			err := config.Decode("f.yaml", []byte(tt.in), new(file))
			if err == nil {
				t.Fatal("no error")
			}
			if diff := cmp.Diff(tt.want, strings.Split(err.Error(), "\n")); diff != "" {
				t.Errorf("problems (-want +got):\n%s", diff)
			}
		})
	}
}

func TestDecodeReads(t *testing.T) {
	defaults := func() *file {
		return &file{Mode: "dry-run", Agent: agent{Period: fitness.Duration(time.Second), Listen: "all"}, Hosts: []host{{Name: "old"}}}
	}
	for _, tt := range []struct {
		name, in string
		want     func(*file)
	}{
		{"an empty file is all defaults", "", func(*file) {}},
		{"as Windows saves it", "\xff\xfem\x00o\x00d\x00e\x00:\x00 \x00a\x00\r\x00\n\x00", func(f *file) { f.Mode = "a" }},
		{"tabs where YAML takes them", "mode:\ta\t# b\nmore: {count: 1,\n\tdir: \"\u00a0\"}\n", func(f *file) { f.Mode, f.More = "a", agent{Count: 1, Dir: "\u00a0"} }},
		{"only comments", "# nothing yet\n", func(*file) {}},
		{"only a document start", "---\n", func(*file) {}},
		{"every key commented out below", "agent:\n#  period: 3s\n", func(*file) {}},
		{"unwritten keys keep their defaults", "agent:\n  period: 250ms\n  dir: /x\n  count: +3\n", func(f *file) {
			f.Agent.Period, f.Agent.Dir, f.Agent.Count = fitness.Duration(250*time.Millisecond), "/x", 3
		}},
		{"a list replaces the default list", "hosts:\n- {name: h1, address: 100.64.0.1, port: 7400}\n", func(f *file) {
			f.Hosts = []host{{"h1", netip.MustParseAddr("100.64.0.1"), 7400}}
		}},
		{"a list without entries", "hosts: []\n", func(f *file) { f.Hosts = []host{} }},
		{"keys without a value are unset", "mode:\nhosts:\nshare: \"\"\nagent:\n  period: null\n  listen: ~\n  wal_fsync: ''\n", func(*file) {}},
		{"empty text is a value", "mode: \"\"\n", func(f *file) { f.Mode = "" }},
		{"typed values in quotes", "marks: {a: \"10\", b: ' -2 '}\nshare: \"0.9\"\nagent: {period: \"3s\", wal_fsync: \"True\"}\n", func(f *file) {
			f.Marks.A, f.Marks.B, f.Share, f.Agent.Period, f.Agent.WalFsync = 10, -2, 0.9, fitness.Duration(3*time.Second), true
		}},
		{"yes is a switch only where one is wanted", "agent: {wal_fsync: yes, dir: no}\nmore: {wal_fsync: Off}\n", func(f *file) { f.Agent.WalFsync, f.Agent.Dir = true, "no" }},
		{"numbers as text stay as written", "mode: 3.10\n", func(f *file) { f.Mode = "3.10" }},
		{"numbers, switches and names", "more: {wal_fsync: true}\nmarks: {a: -1}\npeers: {h1: a, h2: 3.10}\nshare: 1\n", func(f *file) {
			f.More.WalFsync, f.Marks.A, f.Share, f.Peers = true, -1, 1, map[string]string{"h1": "a", "h2": "3.10"}
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got, want := defaults(), defaults()
			tt.want(want)
			if err := config.Decode("f.yaml", []byte(tt.in), got); err != nil {
				t.Fatal(err)
			}
			equalAddr := cmp.Comparer(func(a, b netip.Addr) bool { return a == b })
			if diff := cmp.Diff(want, got, equalAddr); diff != "" {
				t.Errorf("-want +got:\n%s", diff)
			}
		})
	}
}

func TestErrorFacts(t *testing.T) {
	err := config.Decode("f.yaml", []byte("agent: {period: 2h}\nmode: act\n"), new(file))
	e, ok := errors.AsType[*config.Error](err)
	if !ok || e.File != "f.yaml" {
		t.Fatalf("%v: want a *config.Error with the file", err)
	}
	if p, ok := errors.AsType[config.Problem](err); !ok || p.Key != "agent.period" {
		t.Errorf("%v: want the Problem of the judge inside", err)
	}
	if !errors.Is(err, errAct) {
		t.Errorf("%v: want the sentinel of the judge inside", err)
	}
}

func TestManyProblemsAreBounded(t *testing.T) {
	var b strings.Builder
	for i := range 50_000 {
		fmt.Fprintf(&b, "x%d: 1\n", i)
	}
	err := config.Decode("f.yaml", []byte(b.String()), new(file))
	lines := strings.Split(err.Error(), "\n")
	if len(lines) != 51 || lines[50] != "f.yaml: and 49950 more problems" {
		t.Errorf("got %d lines, the last %q", len(lines), lines[len(lines)-1])
	}
}

func TestLoad(t *testing.T) {
	dir := t.TempDir()
	good, pipe := filepath.Join(dir, "good.yaml"), filepath.Join(dir, "pipe")
	if err := os.WriteFile(good, []byte("mode: x\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Mkfifo(pipe, 0o644); err != nil {
		t.Fatal(err)
	}
	var f file
	if err := config.Load(good, &f); err != nil || f.Mode != "x" {
		t.Errorf("mode %q, error %v", f.Mode, err)
	}
	missing := filepath.Join(dir, "missing.yaml")
	err := config.Load(missing, &f)
	if want := "config: read " + missing + ": file does not exist: create it, or name the right file"; err == nil || err.Error() != want {
		t.Errorf("got  %v\nwant %s", err, want)
	}
	if !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("%v is not fs.ErrNotExist", err)
	}
	for path, want := range map[string]string{
		pipe: "config: read " + pipe + ": not a regular file (p---------): name a file",
		dir:  "config: read " + dir + ": not a regular file (d---------): name a file",
	} {
		if err := config.Load(path, &f); err == nil || err.Error() != want {
			t.Errorf("got  %v\nwant %s", err, want)
		}
	}
}

func FuzzDecode(f *testing.F) {
	for _, seed := range []string{
		"", "mode: dry-run\n", "agent:\n  perod: 3s\n", "hosts:\n- {name: h1, address: 100.64.0.1}\n",
		"a: &a [*a]\n", "a: &a {<<: *a}\n", "? [x]\n: y\n", "mode: |\n  x\n---\n", "\xff\xfe", "marks: {a: 1, a: 2}", "!!binary x",
		"hosts: [[[[[[[[[[", "agent: {\"\": {dir: ~}}", "more: {count: -0, period: 1h}",
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		err := config.Decode("f.yaml", data, new(file))
		if err == nil {
			return
		}
		for line := range strings.SplitSeq(err.Error(), "\n") {
			if !strings.HasPrefix(line, "f.yaml") {
				t.Errorf("%q: a line without the file: %q", data, line)
			}
		}
		if n := len(err.Error()); n > 100_000 {
			t.Errorf("the report is %d bytes long", n)
		}
	})
}
