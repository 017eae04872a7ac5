package incident

import (
	"regexp"
	"testing"
)

func TestLinesAreTakenApart(t *testing.T) {
	for line, want := range map[string]string{
		`time="x" level=info msg="a \"b\" c" key="d"`: `info a "b" c`,
		`time="x" level=fatal msg=word key=d`:         "fatal word",
		`time="x" level=info msg="cut off`:            `info "cut`,
		`time="x" msg="no level"`:                     "",
		`E0103 03:12:00.000000   812 a.go:1] b] c`:    "E b] c",
		`Error: a rather long start [of] a line`:      "",
		`X0103 03:12:00.000000   812 a.go:1] b`:       "",
		`] `:                                          "",
	} {
		var got string
		if level, message, isValid := cutLogrus(line); isValid {
			got = level + " " + message
		}
		if level, message, isValid := cutKlog(line); isValid {
			got += string(level) + " " + message
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}

func FuzzDropFigures(f *testing.F) {
	figures := regexp.MustCompile(`[0-9a-f]*[0-9][0-9a-f]*`)
	f.Add("read tcp 10.0.0.1:4711: bad peer 5e1f0a2b, faded \xff ä")

	f.Fuzz(func(t *testing.T, s string) {
		if got, want := dropFigures(s), figures.ReplaceAllString(s, ""); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}
