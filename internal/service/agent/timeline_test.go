package agent

import (
	"bytes"
	"compress/gzip"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"suffrage/membership/control"
)

func TestTimeline(t *testing.T) {
	f := newTestFleet(t, "h1", "h2", "h3", "h4", "h5")
	dir := t.TempDir()
	day := []string{"20260101" + control.OutlookSuffix, "20260101" + control.TimelineSuffix}
	for _, name := range append(day, "settings.json") {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("the lines of "+name), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for host, records := range map[string]string{"h1": dir, "h2": filepath.Join(dir, "never-led"), "h3": "", "h4": filepath.Join(dir, "settings.json")} {
		o := f.options(host)
		o.Calls.Records = records
		f.start(o)
	}
	c := f.client("h2")
	for _, test := range []struct {
		host  string
		files []string
		err   string
	}{
		{"h1", day, ""},
		{"h2", nil, ""},
		{"h3", nil, "404 page not found"},
		{"h4", nil, "its agent cannot read the timeline"},
		{"h5", nil, "its agent does not answer. On h5, run: systemctl status suffrage-agent"},
	} {
		files, err := c.TimelineFiles(t.Context(), test.host)
		if !slices.Equal(files, test.files) || (err != nil) != (test.err != "") || err != nil && !strings.HasPrefix(err.Error(), test.err) {
			t.Errorf("%s has %q, %v; want %q, %q", test.host, files, err, test.files, test.err)
		}
	}
	packed, err := c.TimelineFile(t.Context(), "h1", day[1])
	if err != nil {
		t.Fatal(err)
	}
	r, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(r); string(got) != "the lines of "+day[1] || err != nil {
		t.Errorf("the file is %q, %v", got, err)
	}
	for _, name := range []string{"settings.json", "../" + filepath.Base(dir) + "/" + day[1], "20260102" + control.TimelineSuffix} {
		if got, err := c.TimelineFile(t.Context(), "h1", name); err == nil {
			t.Errorf("it serves %s: %q", name, got)
		}
	}
}
