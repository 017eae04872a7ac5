package support

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
)

func TestBadAnswersCostOnlyTheirHost(t *testing.T) {
	answers := map[string][]File{
		"good":  {{Name: "logs/agent.log", Data: "from the good host"}, {Name: "status.txt", Why: "no quorum"}},
		"empty": {},
		"path":  {{Name: "../../status.txt", Data: "x"}},
		"many":  slices.Repeat([]File{{Name: "a", Data: "x"}}, maxFiles+1),
		"large": {{Name: "a", Data: strings.Repeat("x", maxHost+1)}},
	}
	h := newHost(t, "")
	h.Others = []string{"good", "empty", "path", "many", "large", "off"}
	h.Ask = func(_ context.Context, name string) ([]File, error) {
		if name == "off" {
			return nil, errors.New("no route to host")
		}
		return answers[name], nil
	}
	r, all := collect(t, h)
	if !slices.Equal(r.MissingHosts, h.Others[1:]) || !slices.Equal(r.Parts, []string{"hosts/good/logs/agent.log", "README.txt"}) {
		t.Errorf("it has %v, and lacks %v", r.Parts, r.MissingHosts)
	}
	for _, want := range []string{"from the good host", "hosts/good/status.txt: no quorum", "hosts/off: no route to host"} {
		if !strings.Contains(all, want) {
			t.Errorf("the archive lacks %q: %s", want, all)
		}
	}
}

func TestAllHostsTogetherAreBounded(t *testing.T) {
	largest := []File{{Name: "a", Data: strings.Repeat("x", maxHost)}}
	h := Host{Others: strings.Fields("a b c d e f g h"), Ask: func(context.Context, string) ([]File, error) { return largest, nil }}
	if _, missing := h.collectOthers(t.Context()); len(h.Others)-len(missing) != maxFleet/maxHost {
		t.Errorf("it left out %v", missing)
	}
}
