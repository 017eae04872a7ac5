package additions

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// In these tests a line of settings is "FLAG:VALUE,VALUE FLAG+:VALUE --FLAG:VALUE". The last form is a command line.

func parseOwner(line string) Settings {
	owner := Settings{}
	for _, word := range strings.Fields(line) {
		key, values, _ := strings.Cut(word, ":")
		key, isFlag := strings.CutPrefix(key, "--")
		key, appends := strings.CutSuffix(key, "+")

		for _, text := range SplitItems(values) {
			v := Value{Text: text, Source: File, Appends: appends}
			if isFlag {
				v.Source, v.FollowsCarried = CommandLine, true
			}
			owner[key] = append(owner[key], v)
		}
	}
	return owner
}

func parseCarried(line string) List {
	list := List{}
	for _, word := range strings.Fields(line) {
		key, values, _ := strings.Cut(word, ":")
		key, appends := strings.CutSuffix(key, "+")
		list = append(list, Addition{Flag: key, Values: SplitItems(values), Appends: appends, Place: Carried})
	}
	return list
}

func formatCarried(list List) string {
	var words []string
	for _, a := range list.In(Carried) {
		if a.Appends {
			a.Flag += "+"
		}
		words = append(words, a.Flag+":"+strings.Join(a.Values, ","))
	}
	slices.Sort(words)
	return strings.Join(words, " ")
}

// voter runs Compute again and again on its own results.
type voter struct {
	Inputs
	t *testing.T
}

func newVoter(t *testing.T) *voter {
	v := &voter{t: t}
	v.Role = Voter
	v.IsList = func(flag string) bool { return slices.Contains([]string{"disable", "cidr", "arg"}, flag) }
	v.KeyOf = func(flag, value string) string {
		if name, _, _ := strings.Cut(value, "="); flag == "arg" {
			return "arg=" + name
		}
		return strings.TrimSuffix(flag, "-file")
	}
	v.Pack = func(_, key string, flags Flags) (Packed, bool) {
		values := CarriedSetting{Key: key, Flags: flags}.values()
		return Packed{Digest: strings.Join(slices.Sorted(slices.Values(values)), ","), Flags: flags}, !slices.Contains(values, "local")
	}
	return v
}

// compute also checks that a second run changes nothing.
func (v *voter) compute() Result {
	v.t.Helper()
	first := Compute(v.Inputs)
	v.store(first)

	second := Compute(v.Inputs)
	if !reflect.DeepEqual(first.Additions, second.Additions) {
		v.t.Errorf("a second run turns %v into %v", first.Additions, second.Additions)
	}
	v.store(second)
	return first
}

func (v *voter) store(r Result) {
	v.Present, v.Record, v.Request, v.Carried, v.LacksCarriedFile = r.Additions, r.Record, Request{}, nil, false

	text, err := json.Marshal(r.Carried)
	if err == nil {
		err = json.Unmarshal(text, &v.Carried)
	}
	if err != nil {
		v.t.Fatal(err)
	}
}

// do carries out one step, such as "owner disable:a".
func (v *voter) do(step string) {
	verb, line, _ := strings.Cut(step, " ")
	switch verb {
	case "owner":
		v.Owner = parseOwner(line)
	case "promote": // a flag marks the items that the servers have on their command line
		v.Request = Request{Carried: List{}, Lasting: map[string][]string{"disable": nil}}
		for _, a := range parseCarried(line) {
			if flag, isLasting := strings.CutPrefix(a.Flag, "--"); isLasting {
				v.Request.Lasting[flag] = a.Values
			} else {
				v.Request.Carried = append(v.Request.Carried, a)
			}
		}
	case "file":
		v.Present = parseCarried(line)
	case "lose":
		v.Present, v.LacksCarriedFile = nil, true
	case "others":
		v.Fleet.AllVotersHave = func(key, digest string) bool { return slices.Contains(strings.Fields(line), key+":"+digest) }
	default:
		v.t.Fatalf("unknown step %q", step)
	}
	v.compute()
}

func TestCarried(t *testing.T) {
	for _, tt := range []struct{ why, steps, want string }{
		{"it fills a gap", "promote x:1", "x:1"},
		{"it overrides the value that was there", "owner x:0; promote x:1", "x:1"},
		{"it resets that value", "owner x:0; promote x:", "x:"},
		{"a deleted value leaves a gap", "owner x:0; promote x:1; owner", "x:1"},
		{"a newer value hides it", "promote x:1 y:1; owner x:2", "y:1"},
		{"so does a flag", "promote x:1; owner --x:2", ""},
		{"it returns after an equal value", "promote x:1; owner x:1; owner", "x:1"},
		{"it returns with the first value", "owner x:0; promote x:1; owner x:2; owner x:0", "x:1"},
		{"a secret hides its file", "promote x-file:/a; owner x:2", ""},
		{"a promotion replaces hidden ones too", "promote x:1 y:1; owner x:2; promote z:1; owner", "z:1"},
		{"a lost file drops nothing", "promote x:1; lose", "x:1"},

		{"all voters have the newer value", "promote x:1; others x:2; owner x:2; others; owner", "x:2"},
		{"that one overrides the first value", "owner x:0; promote x:1; others x:2; owner x:2; owner x:0", "x:2"},
		{"the voters have a third value", "promote x:1; others x:3; owner x:2; owner", "x:1"},
		{"only the other voters have changed", "promote x:1; others x:2", "x:1"},
		{"the newer value cannot travel", "promote x:1; others x:local; owner x:local; owner", "x:1"},

		{"a list replaces a list", "promote disable:a,b; owner disable:c", ""},
		{"it adds to a command line", "promote disable:a,b --disable:a,b; owner disable:c", "disable+:a,b"},
		{"the servers had both", "promote disable:a,b --disable:b; owner disable:c", "disable+:b"},
		{"KEY+ adds", "promote disable:a; owner disable+:c", "disable:a,c"},
		{"but not to an overridden list", "owner disable:o; promote disable:a; owner disable:o disable+:c", "disable:a,c"},
		{"a flag adds", "promote disable:a; owner --disable:c", "disable:a"},
		{"no network comes twice", "promote cidr:v4,v6 --cidr:v4,v6; owner cidr:v4,v6", ""},
		{"nor with a flag", "promote cidr:v4; owner --cidr:v4", "cidr:"},
		{"all voters combine it", "promote disable:a --disable:a; others disable:a,c; owner disable:c; owner", "disable:c,a"},
		{"the flag still lasts", "promote disable:a --disable:a; others disable:a,c; owner disable:c; owner disable:d", "disable+:a"},
		{"all voters have dropped their flag", "promote disable:a --disable:a; others disable:c; owner disable:c", ""},

		{"arguments are hidden one by one", "promote arg+:a=1,b=1; owner arg:a=2", "arg+:b=1"},
		{"copies follow the owner", "owner arg:a=0,c=0; promote arg:c=0,a=1; owner arg:a=0,d=0", "arg:d=0,a=1"},
		{"no copy is carried", "owner arg:a=0,c=0; promote arg:c=0,a=1; owner", "arg+:a=1"},
		{"an argument that the servers lack stays out", "owner arg:a=0; promote arg:; owner; owner arg:a=0", "arg:"},

		{"the owner drops a key", "promote x:1 y:1; file y:1; lose", "y:1"},
		{"that keeps the hidden ones", "promote x:1 y:1; owner x:2; file; owner", "x:1"},
		{"the owner edits a value", "promote x:1; file x:3; owner x:2; owner", "x:3"},
		{"the owner adds a key", "owner y:0; promote x:1; file x:1 y:1; lose", "x:1 y:1"},
		{"the owner drops an argument", "promote arg+:a=1,b=1; file arg+:b=1; lose", "arg+:b=1"},
		{"the owner drops a reset", "owner arg:a=0; promote arg:; file; lose", ""},
		{"the owner drops an item", "promote disable:a,b --disable:a,b; file disable:b; owner disable:c", "disable+:b"},
		{"also beside a newer list", "promote disable:a,b,h --disable:a,b; owner disable:c; file disable+:b; owner", "disable:h,b"},

		{"an earlier release's file is adopted", "owner x:0; file x:1; owner x:2; owner x:0", "x:1"},
		{"all of its disable list lasts", "file disable:a cidr:v4; owner disable:c cidr:other", "disable+:a"},
	} {
		t.Run(tt.why, func(t *testing.T) {
			v := newVoter(t)
			for step := range strings.SplitSeq(tt.steps, "; ") {
				v.do(step)
			}

			if got := formatCarried(v.Present); got != tt.want {
				t.Errorf("after %q the file has %q, want %q", tt.steps, got, tt.want)
			}
		})
	}
}

// An earlier release's Record tells which values the owner has changed since it last ran.
func TestAdoptionReadsTheEarlierRecord(t *testing.T) {
	v := newVoter(t)
	v.Present = parseCarried("x:1 y:1 arg:c=0,a=1")
	v.Record.Carried = map[string]string{"x": digest("0"), "y": digest("0"), "arg=a": digest("a=0"), "arg=c": digest("c=0")}

	for _, tt := range [][2]string{{"x:2 y:0 arg:a=0,d=0", "arg:d=0,a=1 y:1"}, {"x:0 y:0", "arg+:a=1 x:1 y:1"}} {
		v.do("owner " + tt[0])
		if got := formatCarried(v.Present); got != tt[1] {
			t.Errorf("with %q the file has %q, want %q", tt[0], got, tt[1])
		}
	}
}

// The record is written before the file, so a crash leaves the new record beside either file.
func TestCrashIsNoEdit(t *testing.T) {
	for _, hasNewFile := range []bool{false, true} {
		v := newVoter(t)
		v.do("promote x:1 y:1")
		v.do("owner x:2")

		old := v.Present
		v.Owner = parseOwner("y:2")
		v.store(Compute(v.Inputs))
		if !hasNewFile {
			v.Present = old
		}

		v.do("owner")
		if got := formatCarried(v.Present); got != "x:1 y:1" {
			t.Errorf("with the new file %v, it has %q", hasNewFile, got)
		}
	}
}

func TestOtherRolesKeepTheRecord(t *testing.T) {
	for _, role := range []Role{Undecided, Agent} {
		v := newVoter(t)
		v.do("promote x:1")
		before := fmt.Sprint(*v.Carried)

		v.Role = role
		v.do("owner x:2")
		if formatCarried(v.Present) != "x:1" || fmt.Sprint(*v.Carried) != before {
			t.Errorf("role %d changes it to %v", role, v.Carried)
		}
	}
}
