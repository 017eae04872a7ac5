package settings

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"suffrage/internal/rules/distro"
)

// sharingHost has a settings file, a database of 100 MiB, 8 snapshots and 3 GiB of free disk.
type sharingHost struct {
	*testing.T
	path string
}

func newSharingHost(t *testing.T, own string) sharingHost {
	dir := t.TempDir()
	h := sharingHost{t, filepath.Join(dir, "suffrage.yaml")}
	if err := os.WriteFile(h.path, fmt.Appendf(nil, "host: h1\ndir: %s\ndata: %[1]s\n%s", dir, own), 0o600); err != nil {
		t.Fatal(err)
	}
	return h
}

func (h sharingHost) starts() Settings {
	h.Helper()
	s, err := Read(h.path)
	if err == nil {
		err = s.Validate()
	}
	if err != nil {
		h.Fatalf("the host does not start: %v", err)
	}
	return s
}

// copies takes pairs of key and value from etcd, and starts.
func (h sharingHost) copies(pairs string) Settings {
	h.Helper()
	stored := map[string]string{}
	for pair := range slices.Chunk(strings.Fields(pairs), 2) {
		stored[pair[0]] = pair[1]
	}
	return h.copiesAll(stored)
}

func (h sharingHost) copiesAll(stored map[string]string) Settings {
	h.Helper()
	err := h.starts().SaveShared(stored, Usage{
		Database:  func() (int64, error) { return 100 << 20, nil },
		Quota:     func() int64 { return 2 << 30 },
		Snapshots: func() (int, int64, error) { return 8, 3 << 30, nil },
	})
	if err != nil {
		h.Fatal(err)
	}
	return h.starts()
}

func TestSharedSettings(t *testing.T) {
	for _, tt := range []struct{ why, own, before, stored, key, want, problem string }{
		{why: "the fleet's value", stored: "member.quota 4294967296", key: "member.quota", want: "4GiB"},
		{why: "the own file wins", own: "member: {quota: 2147483648}", stored: "member.quota 4GiB", key: "member.quota", want: "2GiB"},
		{why: "an own key without a value", own: "member:\n  quota:", stored: "member.quota 4GiB", key: "member.quota", want: "4GiB"},
		{why: "an own number in quotes", own: `snapshots: {keep: "10"}`, stored: "snapshots.keep 8", key: "snapshots.keep", want: "10"},
		{why: "an own size with its unit", own: "member: {quota: 3GiB}", key: "member.quota", want: "3GiB"},
		{why: "an own size in Kubernetes's unit", own: "member: {quota: 3Gi}", key: "member.quota", want: "3GiB"},
		{why: "an own time with a short hour", own: `snapshots: {at: ["3:00", 15:00]}`, key: "snapshots.at", want: "03:00,15:00"},
		{why: "a shared time with a short hour", stored: "snapshots.at 3:00,9:30", key: "snapshots.at", want: "03:00,09:30"},
		{why: "an own zone in any language", own: "agent: {zone: Küche}", key: "agent.zone", want: "Küche"},
		{why: "unset", before: "controller.soak 1m", key: "controller.soak", want: "30s"},
		{why: "a window means reboots", stored: "maintenance.window 03:00-05:00", key: "maintenance.reboot", want: "when-required"},
		{why: "an own window keeps its zone", own: "maintenance: {window: Sun 03:00-05:00, reboot: when-required}",
			stored: "maintenance.window 03:00-05:00 maintenance.time_zone Asia/Tokyo", key: "maintenance.time_zone"},
		{why: "machines", stored: "controller.separate_machines true", key: "controller.separate_machines", want: "true"},
		{why: "metrics", stored: "agent.expose_metrics true", key: "agent.expose_metrics", want: "true"},
		{why: "a host keeps its metrics to itself", own: "agent: {expose_metrics: false}", stored: "agent.expose_metrics true", key: "agent.expose_metrics", want: "false"},
		{why: "without agents", own: "flavour: external", stored: "agent.period 2s", key: "agent.period", want: "2s"},

		{why: "a power", stored: "agent.reboot true", key: "agent.reboot", want: "false", problem: `the key "agent.reboot"`},
		{why: "an address for metrics", stored: "agent.expose_metrics 0.0.0.0:80", key: "agent.expose_metrics", want: "false", problem: "agent.expose_metrics"},
		{why: "out of bounds", before: "member.quota 4GiB", stored: "member.quota 1", key: "member.quota", want: "4GiB", problem: "32MiB to 32GiB"},
		{why: "below the database", stored: "member.quota 110MiB", key: "member.quota", want: "2GiB", problem: "at least 126MiB"},
		{why: "a bad value spoils only its group", stored: "agent.period 1ms controller.soak 1m", key: "controller.soak", want: "1m0s", problem: "agent.period"},
		{why: "etcd would not start", stored: "member.heartbeat 500ms", key: "member.heartbeat", want: "100ms", problem: "5 times"},
		{why: "nor with the own file", own: "member: {election_timeout: 600ms}", stored: "member.heartbeat 200ms", key: "member.heartbeat", want: "100ms", problem: "its own file"},
		{why: "the own file would depend on it", own: "member: {heartbeat: 300ms}", stored: "member.election_timeout 3s", key: "member.election_timeout", want: "1s", problem: "without the shared"},
		{why: "K3s elects more slowly", own: "flavour: k3s", stored: "member.election_timeout 1s", key: "member.election_timeout", want: "5s", problem: "at least 5s"},
		{why: "no snapshots", stored: "snapshots.at ,", key: "snapshots.at", want: "00:00,12:00", problem: "found nothing"},
		{why: "new snapshots push out the old", stored: "snapshots.at 01:00,02:00,03:00", key: "snapshots.at", want: "00:00,12:00", problem: "two days"},
		{why: "fewer snapshots", before: "snapshots.keep 20", stored: "snapshots.keep 7", key: "snapshots.keep", want: "20", problem: "would delete"},
		{why: "fewer by unset", before: "snapshots.keep 20", key: "snapshots.keep", want: "20", problem: "would delete"},
		{why: "fewer by a bad schedule", own: "snapshots: {jitter: 5h}", before: "snapshots.keep 20", stored: "snapshots.keep 20 snapshots.at 01:00,02:00", key: "snapshots.keep", want: "20", problem: "jitter"},
		{why: "fewer, and none is lost", before: "snapshots.keep 20", stored: "snapshots.keep 8", key: "snapshots.keep", want: "8"},
		{why: "a full disk", stored: "snapshots.keep 50", key: "snapshots.keep", want: "5", problem: "no room"},
	} {
		h := newSharingHost(t, tt.own)
		h.copies(tt.before)
		s := h.copies(tt.stored)
		problems := strings.Join(s.Facts(s).Problems, "\n")
		if got := s.Values()[tt.key]; got != tt.want || !strings.Contains(problems, tt.problem) || (problems == "") != (tt.problem == "") {
			t.Errorf("%s: %s is %q, want %q; problems: %q", tt.why, tt.key, got, tt.want, problems)
		}
	}
}

func TestDefaultsAreWithinTheBounds(t *testing.T) {
	for _, d := range []distro.Distro{distro.Etcd, distro.K3s, distro.External} {
		values := map[string]string{}
		for _, key := range SharedKeys() {
			if value := Defaults(d)[key]; value != "" {
				values[key] = value
			}
		}
		if err := checkShared(d, values, SharedKeys()); err != nil {
			t.Errorf("%s: %v", d.Name, err)
		}
	}
}

func TestPendingKeys(t *testing.T) {
	h := newSharingHost(t, "agent: {period: 2s}\naddress: 192.0.2.10/24")
	started := h.starts()
	f := h.copies("agent.period 1s controller.soak 1m member.quota 4GiB agent.expose_metrics true").Facts(started)
	const want = "[member.quota] map[agent.period:2s] map[address.ip:192.0.2.10/24]"
	if got := fmt.Sprint(f.Pending, f.Own, f.Granted); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if err := started.KeepShared(errors.New("unreadable")); err != nil || h.starts().Values()["controller.soak"] != "1m0s" {
		t.Errorf("the copy did not outlast an unreadable value in etcd: %v", err)
	}
}

func TestGrantsAreAClosedList(t *testing.T) {
	got := Grants(map[string]string{"agent.reboot": "true", "agent.unit": "ssh.service", "address.ip": "$(reboot)"})
	if len(got) != 1 || got["agent"].LocalCommand().String() != "sudo suffrage config set --local agent.reboot true" {
		t.Errorf("%+v", got)
	}
}

// The host starts with any content in etcd or the copy, and only shared keys change.
func FuzzShared(f *testing.F) {
	f.Add(`{"values":{"member.quota":"64MiB","snapshots.at":"01:00","data":"/"}}`)
	f.Add(`{"values":{"member.election_timeout":"10s","controller.limits.memory_used_max":".nan"}}`)
	f.Add(`{"values":{"maintenance.window":"03:00-04:00","maintenance.time_zone":"../../etc/passwd"}}`)
	f.Add(`[`)
	f.Fuzz(func(t *testing.T, stored string) {
		h := newSharingHost(t, "")
		blank := h.starts()
		check := func(s Settings) {
			for _, key := range slices.Sorted(maps.Keys(s.Values())) {
				if s.Values()[key] != blank.Values()[key] && !slices.Contains(append(SharedKeys(), "maintenance.reboot"), key) {
					t.Errorf("%s changed", key)
				}
			}
			if m := s.Member; m.ElectionTimeout < 5*m.Heartbeat || m.Quota < 32<<20 || s.Snapshots.Keep < 5 || len(s.Snapshots.At) == 0 {
				t.Errorf("unsafe: %+v, %+v", m, s.Snapshots)
			}
		}
		var c sharedCopy
		_ = json.Unmarshal([]byte(stored), &c) // any part of it will do
		check(h.copiesAll(c.Values))
		if err := errors.Join(os.MkdirAll(filepath.Dir(blank.SharedFile()), 0o700), os.WriteFile(blank.SharedFile(), []byte(stored), 0o600)); err != nil {
			t.Fatal(err)
		}
		check(h.starts())
	})
}

// The database grows while etcd still runs with its earlier quota.
func TestOutgrownQuota(t *testing.T) {
	for own, want := range map[string]int64{"": 625 << 20, "member: {quota: 1048576}": 1 << 20} {
		h := newSharingHost(t, own)
		s := h.copies("member.quota 128MiB")
		s.Complete()
		db := filepath.Join(s.Member.DataDir, "member/snap/db")
		if err := errors.Join(os.MkdirAll(filepath.Dir(db), 0o700), os.WriteFile(db, nil, 0o600), os.Truncate(db, 500<<20)); err != nil {
			t.Fatal(err)
		}
		if got := s.StartQuota(); got != want {
			t.Errorf("%q: etcd starts with %d, want %d", own, got, want)
		}
		err := s.SaveShared(map[string]string{KeyQuota: "128MiB"}, databaseOf(500<<20, 2<<30))
		if next := h.starts(); err != nil || len(next.Facts(s).Fleet) > 0 {
			t.Errorf("%q: the copy keeps the quota: %v", own, err)
		}
	}
}

func databaseOf(size, quota int64) Usage {
	return Usage{Database: func() (int64, error) { return size, nil }, Quota: func() int64 { return quota }}
}

// The database has 120 MiB, which is more than four fifths of the shared quota.
func TestQuotaOfAFillingDatabase(t *testing.T) {
	for _, tt := range []struct {
		why, before string
		running     int64
		want        string
	}{
		{"etcd runs with it", "member.quota 128MiB", 128 << 20, "128MiB"},
		{"the host is new, or was off", "", 128 << 20, "128MiB"},
		{"etcd still runs with an earlier one", "member.quota 128MiB", 256 << 20, "256MiB"},
		{"etcd reports none", "member.quota 128MiB", 0, "2GiB"},
	} {
		h := newSharingHost(t, "")
		h.copies(tt.before)
		for range 2 { // the second copy starts from the first
			if err := h.starts().SaveShared(map[string]string{KeyQuota: "128MiB"}, databaseOf(120<<20, tt.running)); err != nil {
				t.Fatal(err)
			}
			s := h.starts()
			got, problems := s.Values()[KeyQuota], s.Facts(s).Problems
			if got != tt.want || (len(problems) == 0) != (got == "128MiB") {
				t.Errorf("%s: etcd would start with %s, want %s; problems: %q", tt.why, got, tt.want, problems)
			}
		}
	}
}
