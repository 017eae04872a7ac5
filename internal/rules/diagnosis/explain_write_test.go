package diagnosis

import (
	"testing"

	"suffrage/fitness"
	"suffrage/membership"
)

func TestAMeanOfThePastSaysSo(t *testing.T) {
	slowServer := membership.SlowServer{Host: "h3", Write: 0.15}
	for _, tt := range []struct {
		recent  fitness.Figure
		slowest membership.SlowServer
		want    string
	}{
		{0.001, membership.SlowServer{}, "Writes are faster at the moment, but on average they have taken 55.0 ms."},
		{0.05, membership.SlowServer{}, "A write takes 55.0 ms on average."},
		{0, membership.SlowServer{}, "A write takes 55.0 ms on average."},
		{0.001, slowServer, "A write takes 55.0 ms on average, and 150 ms through h3."},
	} {
		got := describeMeanWrite(membership.WriteCost{Write: 0.055, Slowest: tt.slowest}, Write{recent: tt.recent})
		if got.Sentence != tt.want {
			t.Errorf("%+v: %s", tt, got.Sentence)
		}
	}
}

// A starved leader slows writes down for half an hour before the records count that.
func TestAGoodMeanDoesNotHideSlowWrites(t *testing.T) {
	now := Write{Time: "406 ms", Sentence: "A write takes 406 ms.", recent: 0.406}
	got := describeMeanWrite(membership.WriteCost{Write: 0.0065}, now)
	if got.Time != "406 ms" || got.Sentence != "A write takes 406 ms. The long-term average is 6.50 ms." {
		t.Errorf("got %+v", got)
	}
}
