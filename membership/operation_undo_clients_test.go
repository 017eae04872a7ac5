package membership

import (
	"slices"
	"strings"
	"testing"
	"time"
)

const (
	undoneK3sSwap  = "soaked-swap h3 h4; server h4 gentle; turned h3 was pinned"
	undoneEtcdSwap = "open h3 h4; joined h4 voter 3m; server h4 gentle; turned h3 was pinned"
)

func wantAct(t *testing.T, why string, d Decision, want string) {
	t.Helper()
	if d.Step == nil || !strings.HasPrefix(d.Step.String(), want) {
		t.Errorf("%s: want %q:\n%s", why, want, d)
	}
}

func TestUndoMovesTheClientsFirst(t *testing.T) {
	const grown = "growing h4 5; joined h4 voter 3m; grades; checks *; server h4 gentle; turned no"
	for lines, want := range map[string]string{
		undoneK3sSwap:                                   "regrade h4",
		undoneK3sSwap + "; checks h4 api":               "regrade h4", // it may be ready before its removal
		undoneK3sSwap + "; server h4 fenced":            "unfence h4",
		undoneK3sSwap + "; server h4 fenced; called 5s": "wait",
		undoneK3sSwap + "; agent h2 1m":                 "wait: h4 cannot restart yet",
		undoneK3sSwap + "; stepped 40s":                 "regrade h3",
		undoneK3sSwap + "; server h4 etcd-only":         "fence h4",
		undoneK3sSwap + "; server h2 etcd-only":         "fence h4",
		undoneK3sSwap + "; silent h4 1m":                "fence h4",
		undoneK3sSwap + "; checks * api":                "fence h4",
		undoneK3sSwap + "; controllers h4":              "fence h4",
		"soaked-swap h3 h4; turned no":                  "fence h4", // an older agent
		grown:                                           "regrade h4",
		grown + "; agent h2 1m":                         "wait: h4 cannot restart yet",

		undoneK3sSwap + "; step regrade 5s; called 5s; server h3 ordered": "wait: an earlier order",

		undoneEtcdSwap:                                       "fence h4",
		undoneEtcdSwap + "; endpoint h4 h4":                  "announce-removal h4",
		undoneEtcdSwap + "; endpoint h4 h4; announced h4 1s": "fence h4",
		undoneEtcdSwap + "; announced h4 1s; removed h2":     "withdraw-removal h4",
	} {
		wantAct(t, lines, Decide(script(t, strings.Split(lines, "; ")...).inputs()), want)
	}
}

func TestUndoGivesUpMovingTheClients(t *testing.T) {
	for lines, want := range map[string]string{
		undoneK3sSwap:                       "regrade h4",
		undoneK3sSwap + "; agent h2 1m":     "wait",
		undoneEtcdSwap + "; endpoint h4 h4": "announce-removal h4",
	} {
		f := script(t, strings.Split(lines, "; ")...)
		d := f.later(Decide(f.inputs()), 89*time.Second)
		wantAct(t, lines, d, want)
		wantAct(t, lines+", under the next controller", f.later(d, 2*time.Second, "term 2"), "fence h4")
	}
}

func TestUndoProgress(t *testing.T) {
	f := script(t, strings.Split(undoneK3sSwap, "; ")...)
	d := Decide(f.inputs())
	for _, change := range []string{"server h4 untold", "server h4 etcd-only", "server h4 fenced", "removed h4"} {
		d = f.later(d, callTime, change)
	}
	want := []string{
		"moving the clients away from h4, for at most 1m30s",
		"restarting K3s on h4 without its API server",
		"fencing h4, then waiting 30s for late orders",
		"removing the member of h4",
		"making h4 a standby again",
	}
	if got := d.Operation.UndoProgress(); !slices.Equal(got, want) || len(d.Operation.Reasons()) > 0 {
		t.Errorf("got %q, and the reasons %v", got, d.Operation.Reasons())
	}
}
