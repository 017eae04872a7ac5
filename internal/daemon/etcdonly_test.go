package daemon

import (
	"context"
	"net"
	"strings"
	"testing"

	"suffrage/internal/k3s/k3sconfig"
)

func TestOlderK3sGetsAWorkingServerBeforeItStepsDown(t *testing.T) {
	listen := func() (net.Listener, string) {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		return l, "https://" + l.Addr().String()
	}
	open, works := listen()
	defer open.Close()
	closed, gone := listen()
	closed.Close()
	const file, ready = "config.yaml", "192.0.2.2:6443"
	for _, tt := range []struct {
		version, server, from, ready string
		losesVote, corrected         bool
		refusal                      string
	}{
		{version: "v1.31.8+k3s1", server: gone, from: file, ready: ready, corrected: true},
		{version: "v1.32.8+k3s1", server: gone, from: file, ready: ready, corrected: true},
		{version: "v1.33.4+k3s1", server: gone, from: file, ready: ready, corrected: true},
		{version: "v1.32.9+k3s1", server: gone, from: file, ready: ready},
		{version: "v1.33.5+k3s1", server: gone, from: k3sconfig.CommandLine},
		{version: "v1.34.2+k3s1", server: gone, from: k3sconfig.CommandLine},
		{version: "v1.33.4+k3s1", server: works, from: k3sconfig.CommandLine, ready: ready},
		{version: "v1.33.4+k3s1", from: file, ready: ready},
		{version: "v1.33.4+k3s1", server: gone, from: file, refusal: "wait until"},
		{version: "v1.33.4+k3s1", server: gone, from: k3sconfig.CommandLine, ready: ready, refusal: "take --server out"},
		{version: "v1.33.4+k3s1", server: gone, from: k3sconfig.CommandLine, ready: ready, losesVote: true},
	} {
		var written string
		err := serverCorrector{
			version:   func(context.Context) (string, error) { return tt.version, nil },
			findReady: func(context.Context) string { return tt.ready },
			setServer: func(_ context.Context, url string) error { written = url; return nil },
			losesVote: func(context.Context) bool { return tt.losesVote },
		}.correct(t.Context(), k3sconfig.Settings{"server": {{Value: tt.server, From: tt.from}}})
		if (written == "https://"+ready) != tt.corrected || (err != nil) != (tt.refusal != "") || err != nil && !strings.Contains(err.Error(), tt.refusal) {
			t.Errorf("%+v: wrote %q, error %v", tt, written, err)
		}
	}
}
