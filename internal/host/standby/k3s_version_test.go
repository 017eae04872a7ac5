package standby

import (
	"os"
	"strings"
	"testing"
	"time"
)

// What K3s calls itself is asked once for each program that lies there.
func TestK3sVersion(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("SKIPPED: what K3s has is root's")
	}
	r := k3sRig(t)
	program, asked := r.underRoot("/usr/local/bin/k3s"), r.underRoot("/usr/local/bin/asked")
	says := func(version string, at time.Time) {
		r.Put("/usr/local/bin/k3s", "#!/bin/sh\necho x >> "+asked+"\necho 'k3s version "+version+" (abc)'\n")
		r.Must(os.Chmod(program, 0o755))
		r.Must(os.Chtimes(program, at, at))
	}
	version := r.K3sVersion()
	is := func(want string, times int) {
		t.Helper()
		got, err := version(t.Context())
		if err != nil || got != want {
			t.Errorf("%q, %v; want %q", got, err, want)
		}
		if text, _ := os.ReadFile(asked); strings.Count(string(text), "x") != times {
			t.Errorf("it was asked %d times, want %d", strings.Count(string(text), "x"), times)
		}
	}
	installed := time.Unix(1_700_000_000, 0)
	says("v1.34.2+k3s1", installed)
	is("v1.34.2+k3s1", 1)
	is("v1.34.2+k3s1", 1)
	says("v1.35.0+k3s1", installed.Add(time.Hour)) // as long as the one before
	is("v1.35.0+k3s1", 2)
	for _, tc := range []struct {
		why, want string
		do        func()
	}{
		{"others could change what is run", "can be changed by others", func() { r.Must(os.Chmod(program, 0o777)) }},
		{"it is none", "no K3s 1.x", func() { says("", installed.Add(2*time.Hour)) }},
		{"it is gone", "no such file", func() { r.Must(os.Remove(program)) }},
		{"no unit names it", "no unit", func() {
			r.Must(os.Remove(r.underRoot(dropInDir + "/k3s.service")))
			r.Must(r.Units.Reload(t.Context()))
		}},
	} {
		tc.do()
		if got, err := version(t.Context()); got != "" || err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%s: %q, %v; want %q in the error", tc.why, got, err, tc.want)
		}
	}
}

// K3s runs as a server or as an agent.
func TestK3sStarted(t *testing.T) {
	r := k3sRig(t)
	for _, runs := range []string{"", "k3s.service", "k3s-agent.service"} {
		r.Units.Running = map[string]bool{runs: true}
		got, err := r.K3sStarted(t.Context())
		if err != nil || got.IsZero() != (runs == "") || runs != "" && got.Unix() != int64(len(runs)) {
			t.Errorf("%q runs since %s, %v", runs, got, err)
		}
	}
}

func TestK3sVersionBehindWrapper(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("SKIPPED: what K3s has is root's")
	}
	for _, start := range []string{
		"/usr/bin/nice -n 5 /usr/local/bin/k3s server",
		"/usr/bin/nice /usr/local/bin/k3s $ARGS",
		"/usr/bin/env GOGC=50 k3s server",
		"/usr/local/bin/k3s --data-dir /srv/k3s server",
	} {
		r := k3sRig(t)
		r.Put(dropInDir+"/k3s.service", "[Service]\nExecStart="+start+"\n")
		r.Must(r.Units.Reload(t.Context()))
		if got, err := r.K3sVersion()(t.Context()); err != nil || got != "v1.34.9+k3s1" {
			t.Errorf("%s: %q, %v", start, got, err)
		}
	}
}
