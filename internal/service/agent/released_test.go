package agent

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"suffrage/fitness"
)

func TestRecordOfARelease(t *testing.T) {
	header, lines, err := readRecord("../../../mesh-tests/formats/testdata/stored/5d503ab9/data/agent/" + recordName)
	if err != nil {
		t.Fatal(err)
	}
	if header.Wall == 0 || header.Uptime == 0 { // the release took these from the machine's clocks
		t.Errorf("a clock is missing in %+v", header)
	}
	noon := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	want := recordHeader{Version: 1, BootID: "boot-1", Now: noon.UnixMicro(), Wall: header.Wall, Uptime: header.Uptime,
		OrderedUntil: noon.Add(time.Minute).UnixMicro(),
		Absences:     []fitness.Absence{{From: noon.Add(-time.Hour), To: noon, Cause: fitness.Stalled}}}
	series := []recordLine{{fitness.RTT, "h2", []fitness.Summary{{At: noon.UnixMicro(), Mean: 20, Figure: 35}}}}
	if diff := cmp.Diff(want, header) + cmp.Diff(series, lines); diff != "" {
		t.Errorf("-stored +read:\n%s", diff)
	}
}
