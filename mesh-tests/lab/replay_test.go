package lab

import (
	"reflect"
	"testing"
	"time"
)

func TestLinkAt(t *testing.T) {
	const ms = time.Millisecond
	wifi, lte := []time.Duration{60 * ms, -ms, 11 * time.Minute}, []time.Duration{100 * ms, 140 * ms}
	for second, want := range []Link{{Delay: 80 * ms}, {Cut: true}, {Cut: true}, {Delay: 100 * ms}} {
		if got := linkAt(second, wifi, nil, lte); !reflect.DeepEqual(got, want) {
			t.Errorf("second %d: got %+v, want %+v", second, got, want)
		}
	}
}
