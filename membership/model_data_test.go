package membership

import (
	"testing"
	"time"
)

// A comparison remembers who came back after it, and how the database grows.
func TestSeen(t *testing.T) {
	at := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	look := func(after time.Duration, back time.Duration, inUse int64) View {
		return View{At: at.Add(after), Members: []Member{
			{ID: "1", Responding: true, Since: at.Add(-time.Hour), DBInUse: 1},
			{ID: "2", Responding: true, Since: at.Add(back), DBInUse: inUse},
			{ID: "3", Since: at.Add(time.Minute)}, // still away
		}}
	}
	d := (&Data{At: at}).Seen(look(time.Minute, -time.Hour, 100))
	if len(d.Back) != 0 || len(d.Sizes) != 1 || d.Sizes[0].InUse != 100 {
		t.Fatalf("at first %+v", d)
	}
	if again := d.Seen(look(2*time.Minute, -time.Hour, 200)); again != d {
		t.Errorf("nothing is new, and yet it is written: %+v", again)
	}
	back := d.Seen(look(3*time.Minute, 2*time.Minute, 200))
	if len(back.Back) != 1 || !back.Back["2"].Equal(at.Add(2*time.Minute)) {
		t.Errorf("2 came back, and it says %v", back.Back)
	}
	if len(d.Back) != 0 {
		t.Errorf("the comparison before was changed: %v", d.Back)
	}
	for h := range 100 {
		d = d.Seen(look(time.Duration(h)*time.Hour, -time.Hour, int64(h)))
	}
	if n := len(d.Sizes); n != 9 || d.Sizes[0].InUse != 49 || d.Sizes[n-1].InUse != 97 {
		t.Errorf("the sizes of two days are %v", d.Sizes)
	}
}
