package cause

import (
	"strings"
	"testing"
	"time"

	"suffrage/internal/rules/incident"
)

// healthyServer is the K3s of h1.
func healthyServer() *Server {
	now := time.Date(2027, 1, 3, 8, 0, 0, 0, time.UTC)
	disk := &Folder{Path: "/k3s/db/etcd", Device: "/dev/sda2", Free: 9 << 30, Size: 20 << 30}
	return &Server{
		Name: "h1", Now: now, Unit: &Unit{IsRunning: true, IsActive: true, AllRestarts: 40}, Data: disk, Log: disk,
		Certificates: []Certificate{
			{File: "client.crt", From: now.AddDate(0, -1, 0), Until: now.AddDate(0, 0, 1)},
			{File: "ca.crt", From: now.AddDate(0, -1, 0), Until: now.AddDate(9, 0, 0), IsCA: true},
		},
	}
}

// checkFindings wants the findings in brief, and some words of theirs.
func checkFindings(t *testing.T, why string, e Evidence, want, words string) {
	t.Helper()
	takeDrasticStepsThrough(t, why, e)
	found := Find(e)

	var said string
	for _, f := range found {
		said += joinSentences(f.Summary, f.Evidence, f.Remedy) + " "
		if f.Evidence == "" || f.Remedy == "" && f.LookAt == nil {
			t.Errorf("%s: the finding lacks its evidence or a next step: %+v", why, f)
		}
	}

	if got := brief(found); got != want || !strings.Contains(said, words) || strings.Contains(said, "%!") {
		t.Errorf("%s: got %q, want %q with %q:\n%s", why, got, want, words, said)
	}
}

func TestServerWithoutAnswer(t *testing.T) {
	var s *Server
	var v *Voter
	refuses := func() { v.Silent, v.Refused = true, 50_000 }
	stopped := func() { refuses(); *s.Unit = Unit{} }
	waits := func(contacts ...Contact) {
		v.Silent, v.Unready = true, &Unready{For: 40_000, IsLeaderless: true, Voters: len(contacts) + 1}
		for i, c := range contacts {
			n := string(rune('2' + i))
			v.Unready.Peers = append(v.Unready.Peers, Peer{Name: "h" + n, Address: "10.0.0." + n + ":2380", Contact: c})
		}
	}
	slowSQL := func(ago time.Duration) {
		s.SQLite, s.SlowSQL = &SQLite{File: "/k3s/db/state.db"}, incident.Slowness{Count: 40, Longest: 9 * time.Second, Newest: s.Now.Add(-ago)}
	}
	card := DiskUse{IsCounted: true, Busy: 0.96, WriteTime: 320, Waited: 0.6}
	fails := func(c Cause, ago time.Duration) {
		refuses()
		s.Unit.Restarts, s.LastError, s.LastCause, s.LastErrorAt = 2, "timed out", c, s.Now.Add(-ago)
	}
	sqlite := func(size, log int64) { s.SQLite = &SQLite{File: "/k3s/db/state.db", Size: size, LogSize: log} }

	for _, test := range []struct {
		why, want, words string
		change           func()
	}{
		{"stopped", "h1 down", "failed for good. To start it, run on h1: sudo systemctl start k3s", stopped},
		{"a crash loop", "h1 restarts", "keeps restarting on h1. It was restarted 6 times during this run, and 40 times in all. " +
			"Its last error: bad token.", func() { refuses(); s.Unit.Restarts, s.LastError, v.Restarts = 6, "bad token", 2 }},
		{"between two starts", "h1 restarts", "K3s has exited on h1. It waits for its restart.", func() { refuses(); s.Unit.IsRunning = false }},
		{"stuck before etcd", "h1 down", "K3s runs on h1, but its etcd does not.", refuses},
		{"no systemd", "h1 down", "K3s's etcd does not run on h1.", func() { refuses(); s.Unit = nil }},

		{"its words", "h1 restarts", `Its last error: timed out. The log also says: "bye". This error came 6 times: "locked".`, func() {
			fails("", 0)
			s.Quote = &incident.Quote{Repeated: "locked", Repeats: 6, LastLines: []string{"timed out", "bye"}}
		}},
		{"a stop needs no words", "h1 down", "failed for good. To start it", func() {
			stopped()
			s.Quote = &incident.Quote{LastLines: []string{"bye"}}
		}},
		{"a known cause has its remedy", "h1 database-full, h1 restarts", "sudo suffrage db repair --k3s", func() { fails("database-full", 0) }},
		{"the gentle step comes first", "h1 damaged-data, h1 restarts", "kernel log of h1. If there are other servers",
			func() { fails("damaged-data", 0) }},
		{"an old cause may be repaired", "h1 restarts", "To see why", func() { fails("database-full", time.Hour) }},
		{"a cause is told once", "h1 disk-full, h1 restarts", "has 0 KiB", func() { fails(DiskFull, 0); s.Data.Free = 0 }},

		{"a full disk", "h1 disk-full, h1 down", "/k3s/db/etcd on /dev/sda2 has 0 KiB of 20.0 GiB left.", func() { stopped(); s.Data.Free = 0 }},
		{"too little to start", "h1 disk-full, h1 down", "", func() { stopped(); s.Data.Free = 100 << 20 }},
		{"the log's own disk", "h1 disk-full, h1 down", "/wal has", func() { stopped(); s.Log = &Folder{Path: "/wal", Size: 1 << 30} }},
		{"an agent's report", "h1 disk-full", "The datastore's filesystem (ext4 on /dev/vda) has 4 KiB left.", func() {
			*s = Server{Name: "h1", Data: &Folder{Device: "ext4 on /dev/vda", Free: 4096}}
		}},
		{"no inodes", "h1 disk-full, h1 down", "no inodes", func() { stopped(); s.Data.LacksInodes = true }},
		{"read-only", "h1 disk-fails, h1 down", "read-only", func() { stopped(); s.Data.IsReadOnly = true }},
		{"swapping", "h1 memory, h1 down", "", func() { refuses(); v.Load = &Load{Memory: 0.6, SwapIns: 3000} }},
		{"swapping without PSI", "h1 memory, h1 down", "", func() { refuses(); v.Load = &Load{SwapIns: 3000} }},
		{"steal", "h1 down, h1 processor", "steal", func() { refuses(); v.Load = &Load{Steal: 0.75} }},

		{"two peers are off", "h1 no-quorum", "It needs 2 of 3 voters. No answer comes from h2 (10.0.0.2:2380) and h3 (10.0.0.3:2380). " +
			"Bring h2 and h3 back", func() { waits(OutOfReach, OutOfReach) }},
		{"three of five", "h1 no-quorum", "Nothing listens at h3 (10.0.0.3:2380), or a firewall rejects it. TLS fails with h4",
			func() { waits(Answers, Refuses, Rejects, OutOfReach) }},
		{"peers that run", "h1 no-quorum", "without this server. Compare the clocks and etcd's CA certificates on h2 and h3",
			func() { waits(Rejects, Rejects) }},
		{"peers whose K3s is stopped", "h1 no-quorum", "Start K3s on h2 and h3", func() { waits(Refuses, Refuses) }},
		{"half is no majority", "h1 no-quorum", "2 of 2", func() { waits(Refuses) }},
		{"unknown peers", "h1 no-quorum", "Bring its peers back", func() { waits(); v.Unready.Voters = 0 }},
		{"it exits while it waits", "h1 no-quorum, h1 restarts", "", func() { waits(Refuses, Refuses); s.Unit.Restarts = 1 }},
		{"its peers do not reach it", "h1 cut-off @h2 @h3", "It reaches enough peers", func() { waits(Answers, Answers) }},
		{"an election", "h1 unknown", "not elected a leader yet", func() { waits(Answers, Answers); v.Unready.For = 3000 }},
		{"each start has no leader", "h1 restarts", "", func() { waits(Answers, Answers); s.Unit.Restarts = 3 }},
		{"loading", "h1 unknown", "is still starting", func() { v.Silent, v.Unready = true, &Unready{For: 50_000, IsLoading: true} }},
		{"a slow disk delays its start", "h1 slow-disk", "", func() { v.Silent, v.Unready, v.Fsyncs = true, &Unready{}, Times{4096: 9} }},
		{"a hang", "h1 hangs", "systemctl restart", func() { v.Silent, v.Pauses = true, Times{50_000: 1} }},

		{"an expired certificate", "h1 certificate", "client.crt expired at 2027-01-04 08:00 UTC. This host's clock says 2027-01-05 08:00 UTC. " +
			"K3s renews its certificates when it starts.", func() { s.Now = s.Now.AddDate(0, 0, 2) }},
		{"an expired CA", "h1 certificate", "rotate-ca", func() { s.Now = s.Now.AddDate(10, 0, 0) }},
		{"a clock in the past", "h1 certificate", "Set the clock", func() { s.Now = time.Unix(0, 0) }},

		{"SQLite", "", "", func() { sqlite(14<<20, 4<<20) }},
		{"large SQLite", "h1 large-database", "/k3s/db/state.db has 7.0 GiB.", func() { sqlite(7<<30, 0) }},
		{"its large log", "h1 large-database", "and its log 3.0 GiB", func() { sqlite(14<<20, 3<<30) }},
		{"SQLite that crashes", "h1 restarts", "", func() { sqlite(1, 0); s.Unit.Restarts = 2 }},
		{"SQLite that waits", "h1 unknown", "waited for I/O 50%", func() { sqlite(1, 0); v.Load.IO = 0.5 }},
		{"SQLite on a slow card", "h1 slow-disk", "40 requests to the datastore took up to 9 s. The disk was busy 96% of the time, " +
			"and a write took 320 ms on average.", func() { slowSQL(0); s.Disk = card }},
		{"its device is unknown", "h1 slow-disk", "waited for I/O 60%", func() { slowSQL(0); s.Disk = DiskUse{Waited: 0.6} }},
		{"another disk is busy", "h1 unknown", "datastore is slow", func() { slowSQL(0); s.Disk = DiskUse{IsCounted: true, Waited: 0.6} }},
		{"a fast disk is busy", "h1 unknown", "datastore is slow", func() { slowSQL(0); s.Disk = card; s.Disk.WriteTime = 2 }},
		{"swapping keeps the card busy", "h1 unknown", "datastore is slow", func() { slowSQL(0); s.Disk, v.Load.SwapIns = card, 3000 }},
		{"a busy card without slow requests", "h1 unknown", "waits for its disks", func() { sqlite(1, 0); s.Disk = card }},
		{"an external database", "h1 unknown", "Check the load of MySQL at db:3306,", func() {
			slowSQL(0)
			s.SQLite, s.External = nil, "MySQL at db:3306"
		}},
		{"slow requests have ended", "", "", func() { slowSQL(5 * time.Minute) }},
	} {
		s = healthyServer()
		e := Evidence{Period: 50_000, Unit: "k3s", Server: s, Voters: []Voter{{Name: "h1", Load: &Load{}}}}
		v = &e.Voters[0]
		test.change()
		checkFindings(t, test.why, e, test.want, test.words)
	}
}

func TestServerThatAnswers(t *testing.T) {
	var e Evidence
	exited := func(count int) {
		e.Past = &incident.Past{Incidents: []incident.Incident{{Kind: incident.Exit, Count: count, Until: e.Server.Now.Add(-time.Minute)}}}
		e.Server.LastError = "timed out"
	}
	complained := func(k incident.Kind, lasted, ago time.Duration) {
		until := e.Server.Now.Add(-ago)
		i := incident.Incident{Kind: k, Count: 9, Time: until.Add(-lasted), Until: until, Reason: "a task hangs"}
		e.Past = &incident.Past{Incidents: []incident.Incident{i}}
	}
	wentDown := func(count int, ago time.Duration) {
		at := e.Server.Now.Add(-ago)
		e.Past = &incident.Past{Incidents: []incident.Incident{{Kind: incident.HostDown, Count: count, Time: at.Add(-time.Hour), Until: at}}}
	}

	for _, test := range []struct {
		why, want, words string
		change           func()
	}{
		{"a start that never ends", "h1 not-ready", `It has been starting for 20 min. The log says: "no node".`, func() {
			e.Server.Starting, e.Server.Quote = 1_200_000, &incident.Quote{LastLines: []string{"no node"}}
		}},
		{"its known cause", "h1 not-a-member, h1 not-ready", "give it the old one back", func() {
			e.Server.Starting, e.Server.LastCause, e.Server.LastErrorAt = 1_200_000, "not-a-member", e.Server.Now
		}},
		{"a young start is no all-clear", "h1 unknown", "K3s is still starting", func() { e.Server.Starting = 20_000 }},
		{"a young start has no cause yet", "h1 unknown", "", func() {
			e.Server.Starting, e.Server.LastCause, e.Server.LastErrorAt = 20_000, "not-a-member", e.Server.Now
		}},
		{"a start between two exits", "h1 restarts", "keeps restarting on h1", func() { exited(8); e.Server.Starting = 20_000 }},
		{"only the log knows of the exit", "h1 restarts", "has exited on h1. It has not been ready since.", func() { exited(1) }},
		{"it has become ready since", "", "", func() { exited(8); e.Server.LastError = "" }},
		{"its API server fails", "h1 not-ready", "readiness: it answers with 500.", func() { e.Server.APIError = "it answers with 500" }},
		{"errors of a ready K3s", "", "", func() {
			e.Server.Quote, e.Server.LastCause, e.Server.LastErrorAt = &incident.Quote{Repeated: "a pod", Repeats: 90}, Memory, e.Server.Now
		}},
		{"its host keeps going down", "h1 host-down", "went down 18 times", func() { wentDown(18, time.Minute) }},
		{"that has ended", "", "", func() { wentDown(18, 5*time.Hour) }},
		{"requests time out", "h1 unknown", "API server is slow on h1.", func() { complained(incident.Timeouts, time.Hour, 0) }},
		{"they did an hour ago", "", "", func() { complained(incident.Timeouts, time.Hour, time.Hour) }},
		{"its kernel complains", "h1 unknown", `"a task hangs". To read the kernel's`,
			func() { complained(incident.KernelTrouble, time.Hour, 0) }},
		{"it did so once", "", "", func() { complained(incident.KernelTrouble, 0, 0) }},
		{"two servers are off", "h1 no-quorum", "Check whether h2 and h3 are off, and switch them on.", func() {
			e.Voters[0].FailedReads, e.Links = 9, nil
			e.Voters[1], e.Voters[2] = Voter{Name: "h2", Silent: true, Unreachable: 60_000}, Voter{Name: "h3", Silent: true, Unreachable: 60_000}
		}},
		{"a member was only added", "4a never-started", "added with the address https://h4:2380", func() {
			e.Voters = append(e.Voters, Voter{Name: "4a", Silent: true, AddedAt: "https://h4:2380"})
		}},

		{"old restarts", "", "", func() {}},
		{"K3s runs in another unit", "", "", func() { *e.Server.Unit = Unit{} }},
		{"a read-only view of its files", "", "", func() { e.Server.Data.IsReadOnly = true }},
		{"room for the next file", "", "", func() { e.Server.Data.Free = 100 << 20 }},
		{"a full disk hides no election", "h1 disk-full, unknown @h3", "", func() { e.Server.Data.Free, e.Elections = 0, 1 }},
		{"a restart is told once", "h1 restarts", "K3s has exited", func() { e.Server.Unit.Restarts, e.Voters[0].Restarts = 1, 1 }},
		{"a slow disk", "h1 slow-disk", "K3s writes to /k3s/db/etcd on /dev/sda2.", func() { e.Voters[0].Fsyncs = Times{64: 200} }},
		{"its other writer", "h1 slow-disk", "/dev/sda2. The pod a/b wrote 41 MB/s to that disk, and K3s 0.2 MB/s. h1 needs", func() {
			e.Voters[0].Fsyncs, e.Server.Writer = Times{64: 200}, &Writer{Name: "The pod a/b", Rate: 41_300_000, OwnRate: new(int64(200_000))}
		}},
		{"K3s writes more", "h1 slow-disk", "/dev/sda2. h1 needs", func() {
			e.Voters[0].Fsyncs, e.Server.Writer = Times{64: 200}, &Writer{Name: "The pod a/b", Rate: 2e6, OwnRate: new(int64(9e6))}
		}},
		{"a small writer", "h1 slow-disk", "/dev/sda2. h1 needs", func() {
			e.Voters[0].Fsyncs, e.Server.Writer = Times{64: 200}, &Writer{Name: "The pod a/b", Rate: 9000}
		}},
		{"the writer is on the log's disk", "h1 slow-disk", "/dev/sda2. h1 needs", func() {
			e.Voters[0].Commits, e.Server.Writer = Times{64: 200}, &Writer{Name: "The pod a/b", Rate: 9e6}
			e.Server.Log = &Folder{Path: "/wal", Device: "/dev/sdb", Free: 1 << 30}
		}},
		{"a writer beside a fast disk", "", "", func() { e.Server.Writer = &Writer{Name: "The pod a/b", Rate: 9e8} }},
		{"a slow log", "h1 disk-stalls", "K3s writes to /wal on /dev/sdb.", func() {
			e.Voters[0].Fsyncs[2048], e.Server.Log = 1, &Folder{Path: "/wal", Device: "/dev/sdb", Free: 1 << 30}
		}},
	} {
		e = healthy()
		e.Unit, e.Server = "k3s", healthyServer()
		test.change()
		checkFindings(t, test.why, e, test.want, test.words)
	}
}

func TestASlowCardExplainsRequestsThatWereSlow(t *testing.T) {
	slow := &incident.Past{Incidents: []incident.Incident{{Kind: incident.SlowAnswers}}}
	for _, c := range []struct {
		past    *incident.Past
		average Millis
		want    string
	}{
		{slow, 320, "h1's disk has been slow: since the boot, a write took 320 ms on average."}, {slow, 9, ""}, {&incident.Past{}, 320, ""},
	} {
		e := Evidence{Past: c.past, Server: &Server{Name: "h1", SQLite: &SQLite{}, Disk: DiskUse{EarlierWriteTime: c.average}}}
		if got := strings.Join(e.Counted(), " "); got != c.want || (e.AdviseOnCounted() == nil) != (c.want == "") {
			t.Errorf("got %q and the remedy %q, want %q", got, e.AdviseOnCounted(), c.want)
		}
	}
}
