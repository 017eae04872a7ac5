package logging

import (
	"regexp"
	"strings"
	"testing"
)

func TestLines(t *testing.T) {
	for _, c := range []struct {
		config    Config
		isJournal bool
		want      string
	}{
		{DefaultConfig(), false, "level=INFO msg=b host=h1\nlevel=WARN msg=c host=h1\nlevel=ERROR msg=\"d\\n<0>\" host=h1\n"},
		{Config{"debug", "text"}, true,
			"<7>level=DEBUG msg=a host=h1\n<6>level=INFO msg=b host=h1\n<4>level=WARN msg=c host=h1\n<3>level=ERROR msg=\"d\\n<0>\" host=h1\n"},
		{Config{"error", "json"}, true, `<3>{"level":"ERROR","msg":"d\n<0>","host":"h1"}` + "\n"},
	} {
		var out strings.Builder
		log := New(&out, c.config, c.isJournal).With("host", "h1")
		log.Debug("a")
		log.Info("b")
		log.Warn("c")
		log.Error("d\n<0>")
		got := regexp.MustCompile(`time=\S+ |"time":"[^"]+",`).ReplaceAllString(out.String(), "")
		if got != c.want || c.config.Validate() != nil {
			t.Errorf("%+v: got %q, want %q", c.config, got, c.want)
		}
	}
	err := Config{"loud", "xml"}.Validate()
	if err == nil || !strings.Contains(err.Error(), "level") || !strings.Contains(err.Error(), "format") {
		t.Errorf("wrong settings give %v", err)
	}
}

func TestEachLineOfAnErrorHasItsPriority(t *testing.T) {
	if got := AsJournalError("no quorum\n  → wait\n"); got != "<3>no quorum\n<3>  → wait\n" {
		t.Errorf("got %q", got)
	}
}
