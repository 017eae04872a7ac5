package retention

import (
	"slices"
	"strings"
	"testing"
	"time"
)

// parse reads backups of one byte, the oldest first and a day apart. The first letter of a word is the kind: s, e, o, u, or m for the
// owner's. Then come ! for wrong data, ? for a missing token, x for a broken copy, h for a held one, and + if it is two weeks later.
func parse(words string) (backups []Backup) {
	kinds := map[byte]Kind{'s': Scheduled, 'e': Extra, 'o': Operation, 'u': Upgrade, 'm': Owner}
	var elapsed time.Duration
	for word := range strings.FieldsSeq(words) {
		has := func(mark string) bool { return strings.Contains(word[1:], mark) }
		if elapsed += 24 * time.Hour; has("+") {
			elapsed += upgradeTime
		}
		b := Backup{Kind: kinds[word[0]], Broken: has("x"), Held: has("h"), Elapsed: elapsed, Size: 1}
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
