package retention

import (
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// parse reads backups of one byte, the oldest first and a day apart. The first letter of a word is the kind: s, e, o, u, or m for the
// owner's. Then come ! for wrong data, ? for a missing token, x for a broken copy, h for a held one, p for a proven one,
// and + if it is two weeks later.
func parse(words string) (backups []Backup) {
	kinds := map[byte]Kind{'s': Scheduled, 'e': Extra, 'o': Operation, 'u': Upgrade, 'm': Owner}
	var elapsed time.Duration
	for word := range strings.FieldsSeq(words) {
		has := func(mark string) bool { return strings.Contains(word[1:], mark) }
		if elapsed += 24 * time.Hour; has("+") {
			elapsed += upgradeTime
		}
		b := Backup{Kind: kinds[word[0]], Broken: has("x"), Held: has("h"), Proven: has("p"), Elapsed: elapsed, Size: 1}
		if has("!") {
			b.Doubt = "data"
		} else if has("?") {
			b.Doubt = "token"
		}
		backups = append(backups, b)
	}
	return backups
}

func TestCounts(t *testing.T) {
	for _, c := range []struct {
		why, backups string
		want         []int
	}{
		{"the oldest go", "s s s s", []int{0, 1}},
		{"the last proven one stays", "sp s s s s", []int{1, 2}},
		{"until another is proven", "sp s ep s s", []int{0, 1}},
		{"and intact", "sp s spx s s", []int{1, 2}},
		{"extra ones count apart", "s s e e e", []int{2}},
		{"so do those of operations", "s s o o o o", []int{2}},
		{"a held one stays", "oh o o o o", []int{1}},
		{"the owner's and unknown ones stay, and displace nothing", "m - s s m m - -", nil},
		{"suspect ones displace only each other", "s s s! e! o! s!", []int{2, 3}},
		{"wrong data do not displace right ones", "s? s? s! s! s!", []int{2}},
		{"broken copies displace nothing", "s s sx sx sx", nil},
		{"they go after enough good ones", "ex sx s s sx", []int{0, 1}},
		{"an upgrade stays", "u o o o s s", nil},
		{"for two weeks", "u s+", []int{0}},
		{"or longer while no good one follows", "u s s!+ m+", nil},
		{"upgrades are bounded too", "u u u u u u u u u u u", []int{0}},
	} {
		if got := Decide(parse(c.backups), Limits{Keep: 2}).Delete; !slices.Equal(got, c.want) {
			t.Errorf("%s: of %q it deletes %v, want %v", c.why, c.backups, got, c.want)
		}
	}
}

func TestShortage(t *testing.T) {
	for _, c := range []struct {
		why, backups, next string
		needed, wanted     int64
		want               []int
	}{
		{"the least valuable go first", "u s o e s! sx s", "s", 6, 6, []int{5, 4, 3, 2, 1, 0}},
		{"the oldest of a kind go first", "s s s s", "s", 1, 2, []int{0, 1}},
		{"what may go is not enough", "m sh - s s", "s", 2, 2, nil},
		{"the newest good one stays behind suspect ones", "s s s! s!", "s", 0, 9, []int{2, 3, 0}},
		{"the last proven one stays", "sp sp s s", "s", 0, 9, []int{0, 2}},
		{"the new one is skipped instead", "sp s", "s", 1, 1, nil},
		{"the owner's does not stand in for it", "s m", "s", 1, 1, nil},
		{"without a good one the newest of each doubt stays", "s? s? s! s!", "s", 0, 9, []int{0, 2}},
		{"an upgrade does not go for the reserve", "u s s", "s", 1, 9, []int{1}},
		{"nor does a scheduled one for an extra one", "s s e e", "e", 0, 9, []int{2}},
		{"unless that would not fit", "s s e e", "e", 2, 9, []int{2, 0}},
		{"a suspect one displaces no good one", "s s s", "s!", 1, 1, nil},
		{"nor the only recent data", "s s? s?", "s?", 0, 9, []int{1}},
	} {
		short := Shortage{For: parse(c.next)[0], Needed: c.needed, Wanted: c.wanted}
		if got := Decide(parse(c.backups), Limits{Keep: 5, Shortage: &short}).Delete; !slices.Equal(got, c.want) {
			t.Errorf("%s: of %q it deletes %v, want %v", c.why, c.backups, got, c.want)
		}
	}
}

func TestRoomForACopy(t *testing.T) {
	for _, c := range []struct {
		why, backups, next string
		want               []int
		reliesOn           int
	}{
		{"an older one goes first", "sp s s", "s", []int{1}, 2},
		{"the newest makes way beside a proven one", "sp s", "s", []int{1}, 0},
		{"not for a suspect one", "sp s", "s!", nil, 1},
		{"not beside a damaged one", "s spx", "s", []int{1}, 0},
		{"the only good one stays", "s", "s", nil, 0},
		{"so does the only proven one", "sp", "s", nil, 0},
	} {
		short := Shortage{For: parse(c.next)[0], Needed: 1, IsCopy: true}
		if d := Decide(parse(c.backups), Limits{Keep: 5, Shortage: &short}); !slices.Equal(d.Delete, c.want) || d.NewestGood != c.reliesOn {
			t.Errorf("%s: of %q it decides %+v, want %v and %d", c.why, c.backups, d, c.want, c.reliesOn)
		}
	}
}

// Whatever the backups and limits are, the last proven one stays, and costs the room of one backup at most.
func TestLastProvenStays(t *testing.T) {
	word := rapid.StringMatching(`[sseou](|p|p|!|\?)(|||x)(|||\+)`)
	rapid.Check(t, func(t *rapid.T) {
		backups := parse(strings.Join(rapid.SliceOfN(word, 0, 30).Draw(t, "backups"), " "))
		limits := Limits{Keep: rapid.IntRange(1, 5).Draw(t, "keep")}
		if rapid.Bool().Draw(t, "short of space") {
			limits.Shortage = &Shortage{
				For: parse(word.Draw(t, "next"))[0], IsCopy: rapid.Bool().Draw(t, "copy"),
				Needed: rapid.Int64Range(0, 30).Draw(t, "needed"), Wanted: rapid.Int64Range(0, 30).Draw(t, "wanted"),
			}
		}
		d := Decide(backups, limits)

		lastProven, unproven := -1, slices.Clone(backups)
		for i, b := range backups {
			if unproven[i].Proven = false; b.Proven && !b.Broken {
				lastProven = i
			}
		}
		if slices.Contains(d.Delete, lastProven) || slices.Contains(d.Delete, d.NewestGood) {
			t.Fatalf("it decides %+v, and the last proven one is %d", d, lastProven)
		}
		want := slices.DeleteFunc(Decide(unproven, limits).Delete, func(i int) bool { return i == lastProven })
		if limits.Shortage == nil && !slices.Equal(d.Delete, want) {
			t.Fatalf("it deletes %v, want %v", d.Delete, want)
		}
	})
}
