package fitness

import (
	"slices"
	"testing"
)

func TestWrite(t *testing.T) {
	type figures map[string]float64 // ms
	for _, c := range []struct {
		name   string
		voters []string
		leader string
		lost   int
		fsync  figures
		trip   figures
		want   Figure
	}{
		{"one voter", []string{"a"}, "a", 0, figures{"a": 2}, nil, ms(2)},
		// 1 from the clients at b, 1 to b, 1 on its disk.
		{"the near voter is enough", []string{"a", "b", "c"}, "a", 0, figures{"a": 1, "b": 1, "c": 1}, figures{"a b": 1, "a c": 150, "b c": 150}, ms(3)},
		{"the far voter leads", []string{"a", "b", "c"}, "c", 0, figures{"a": 1, "b": 1, "c": 1}, figures{"a b": 1, "a c": 150, "b c": 150}, ms(301)},
		{"a slow disk follows", []string{"a", "b", "c"}, "a", 0, figures{"a": 1, "b": 1, "c": 80}, figures{"a b": 1, "a c": 1, "b c": 1}, ms(3)},
		{"a slow disk leads", []string{"a", "b", "c"}, "c", 0, figures{"a": 1, "b": 1, "c": 80}, figures{"a b": 1, "a c": 1, "b c": 1}, ms(156)},
		{"the near one is lost", []string{"a", "b", "c"}, "a", 1, figures{"a": 1, "b": 1, "c": 1}, figures{"a b": 1, "a c": 150, "b c": 150}, ms(152)},
		{"two of three are lost", []string{"a", "b", "c"}, "a", 2, figures{"a": 1, "b": 1, "c": 1}, figures{"a b": 1, "a c": 150, "b c": 150}, Inf},
		{"two voters need both", []string{"a", "b"}, "a", 0, figures{"a": 1, "b": 1}, figures{"a b": 10}, ms(11)},
		{"five need two others", []string{"a", "b", "c", "d", "e"}, "a", 0, figures{"a": 1, "b": 1, "c": 1, "d": 1, "e": 1},
			figures{"a b": 1, "a c": 5, "a d": 50, "a e": 90}, ms(11)},
	} {
		got := Delays{
			Fsync: func(v string) Figure { return ms(c.fsync[v]) },
			Trip:  func(a, b string) Figure { return ms(max(c.trip[a+" "+b], c.trip[b+" "+a])) },
		}.Write(c.voters, c.leader, c.lost)
		if got.Text("s") != c.want.Text("s") {
			t.Errorf("%s: %s; want %s", c.name, got.Text("s"), c.want.Text("s"))
		}
	}
}

func TestWritesCountEachServersClients(t *testing.T) {
	voters := []string{"a", "b", "c"}
	for _, c := range []struct {
		name, leader string
		fsync, trip  Figure   // of c; all others take 1 ms
		want         []Figure // for the clients of a, b and c, and their mean
	}{
		{"a slow disk follows", "a", ms(100), ms(1), []Figure{ms(2), ms(3), ms(196), ms(67)}},
		{"a slow disk leads", "c", ms(100), ms(3), []Figure{ms(198), ms(198), ms(195), ms(197)}},
		{"a slow link follows", "a", ms(1), ms(101), []Figure{ms(2), ms(3), ms(103), ms(36)}},
		{"a slow link leads", "c", ms(1), ms(90), []Figure{ms(181), ms(181), ms(91), ms(151)}},
		{"a fast disk has no queue", "a", ms(3), ms(1), []Figure{ms(2), ms(3), ms(4), ms(3)}},
		{"an unknown disk follows", "a", Inf, ms(1), []Figure{ms(2), ms(3), Inf, Inf}},
		{"an unknown disk leads", "c", Inf, ms(1), []Figure{Inf, Inf, Inf, Inf}},
	} {
		fsync := func(v string) Figure { return max(ms(1), map[string]Figure{"c": c.fsync}[v]) }
		trip := func(x, y string) Figure { return max(ms(1), map[string]Figure{"c": c.trip}[max(x, y)]) }
		d := Delays{Fsync: fsync, Trip: trip}
		got := append(d.Writes(voters, c.leader, 0), d.MeanWrite(voters, c.leader, 0))
		if !slices.EqualFunc(got, c.want, func(x, y Figure) bool { return x.Text("s") == y.Text("s") }) {
			t.Errorf("%s: %v; want %v", c.name, got, c.want)
		}
	}
}
