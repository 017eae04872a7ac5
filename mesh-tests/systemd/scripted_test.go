package systemd

import (
	"os"
	"slices"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/mesh-tests/part"
	"suffrage/mesh-tests/scripted"
)

// TestScriptedSamples runs the lab program on h1 and h2, and the released one on h3. All three are given the script.
func TestScriptedSamples(t *testing.T) {
	part.In(part.HostsUnits)
	if ranBeside(t) {
		return
	}
	const fsync = 123456 * time.Second // no real probe takes that long
	slow := scripted.Host{Fsync: fsync, Delay: 7 * time.Millisecond, MemoryTotal: 4 << 30}
	script(t, func(s *scripted.Script) { s.Hosts["h1"], s.Hosts["h3"] = slow, slow })
	f := bootFleet(t, []string{"h1", "h2", "h3"}, nil)
	f.install("agent: {period: 1s}\n")
	f.prepare()
	h2, h3 := f.hosts["h2"], f.hosts["h3"]
	h3.outside("install", os.Getenv("SUFFRAGE_BIN"), h3.inside("/usr/local/bin/suffrage"))
	f.each(f.names, func(m *machine) error { _, err := m.try("systemctl", "enable", "-q", "--now", agentUnit); return err })
	f.asHost()

	// newest waits until the newest sample of a series is as expected, and returns the series.
	newest := func(host string, signal fitness.Signal, peer, what string, is func(fitness.Sample) bool) (samples []fitness.Sample) {
		t.Helper()
		eventually(t, host+" reports "+what, func() bool {
			r, err := f.client.Pull(t.Context(), host, 0)
			i := slices.IndexFunc(r.Series, func(s fitness.Series) bool { return s.Signal == signal && s.Peer == peer })
			if err != nil || i < 0 {
				return false
			}
			samples = r.Series[i].Samples
			return len(samples) > 0 && is(samples[len(samples)-1])
		})
		return samples
	}
	value := func(v float64) func(fitness.Sample) bool {
		return func(s fitness.Sample) bool { return s.State == fitness.Measured && s.Value == v }
	}
	for _, samples := range [][]fitness.Sample{
		newest("h1", fitness.WALFsync, "", "its slow disk", value(fsync.Seconds())),
		newest("h1", fitness.Memory, "", "its memory", value(3<<30)),
		newest("h2", fitness.RTT, "h1", "the slow link of h1", value(0.008)),
	} {
		if len(samples) != fitness.SeriesSize {
			t.Errorf("a series begins with %d samples", len(samples))
		}
	}
	measured := newest("h3", fitness.WALFsync, "", "its disk", func(s fitness.Sample) bool { return s.State == fitness.Measured })
	if len(measured) == fitness.SeriesSize || slices.ContainsFunc(measured, value(fsync.Seconds())) {
		t.Errorf("the released program follows the script: %v", measured)
	}

	script(t, func(s *scripted.Script) { delete(s.Hosts, "h1") })
	newest("h1", fitness.WALFsync, "", "a fast disk", value(0.001))

	h2.run("systemctl", "stop", agentUnit)
	newest("h1", fitness.RTT, "h2", "lost pings", func(s fitness.Sample) bool { return s.State == fitness.Lost })
	h2.reboot()
	newest("h1", fitness.RTT, "h2", "answered pings", value(0.001))
	newest("h2", fitness.WALFsync, "", "scripted samples after its reboot", value(0.001))
}
