package main

import (
	"encoding/json"
	"net/netip"
	"os"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/fitness"
	"suffrage/internal/base/identity"
	"suffrage/internal/owner/install"
	"suffrage/internal/rules/cause"
	"suffrage/internal/rules/distro"
	"suffrage/internal/rules/event"
	"suffrage/internal/service/admission"
	"suffrage/internal/service/agent"
	"suffrage/internal/service/incidentlog"
	"suffrage/internal/service/notify"
	"suffrage/membership"
	"suffrage/membership/control"
	"suffrage/membership/etcd"
)

// write stores format 9. It needs root, because the release gives K3s's files to that user.
func write() {
	writePromoted("promoted")
	writeReleased("released")
	interrupt(install.LeaveProcedure(hostSettings()))
	writeReinstalled()
	writeIncidents()
	writeRecordings()
	writeNotifications()
	inEtcd("../etcd", putKeys)
}

// writeReinstalled lets h1 replace the key in removed.key.
func writeReinstalled() {
	key, old := must(identity.GenerateKey()), must(identity.GenerateKey())
	check(key.Save("etc/host.key"))
	check(old.Save("removed.key"))

	h1 := identity.RosterHost{Name: "h1", Address: netip.MustParseAddr("192.0.2.1"), Port: 7400, Fingerprint: key.Fingerprint()}
	check(admission.WriteReinstalled("etc", h1, []byte("a signature"), old.Fingerprint(), noon))
}

// writeIncidents fills both slots of the file. Only the newer one has the exits.
func writeIncidents() {
	stall := incidentlog.Incident{From: noon, To: noon.Add(time.Minute), Cause: cause.DiskStalls,
		Summary: "The disk of h1 stalls.", Evidence: "An fsync took 4 s."}
	exits := incidentlog.Incident{From: later, To: later.Add(time.Minute), Cause: cause.Restarts, Summary: "K3s on h1 exited.",
		Exits: &incidentlog.Exits{Program: "K3s", Count: 2, First: later, Last: later.Add(time.Minute), Error: "leaderelection lost"}}

	older := incidentlog.Record{Since: noon.Add(-time.Hour), Dropped: noon.Add(-time.Minute), List: []incidentlog.Incident{stall}}
	newer := older
	newer.List = []incidentlog.Incident{exits, stall}

	check(os.MkdirAll("data/agent", 0o700))
	check(incidentlog.WriteRecords("data/agent/"+agent.IncidentsName, later, older, newer))
}

func readInputs() membership.Inputs {
	return must(membership.ReadInputs(must(os.ReadFile(released + "/tree/membership/testdata/inputs/slow-voter.inputs.json"))))
}

// writeRecordings stores inputs and a decision that have each new key. Users get decisions from commands with --json.
func writeRecordings() {
	in := readInputs()
	d := membership.Decide(in)

	h := &in.View.Hosts[0]
	h.Node = &membership.Node{K3sSettings: "cluster-cidr:a disable:b"}
	h.Facts.Server = &fitness.ServerFacts{Role: "voter", DatastoreDir: "/srv/k3s/server/db/etcd"}
	h.Facts.Symptoms = &fitness.Symptoms{Span: fitness.Duration(time.Minute),
		Load: fitness.Load{MajorFaults: 250, OOMKills: 2, MemoryLimit: 1 << 30, LimitKills: 1}}
	check((&control.Recorder{Dir: "data/decisions", MaxFiles: 10, MaxBytes: 1 << 20}).Keep(in, d))

	const warning = "h2 is off, so its vote would move."
	d.Warnings, d.Consequences = []string{warning}, []string{warning}
	d.Refusals = []membership.Refusal{{Code: membership.NotQualified, Subject: "h5", Since: noon, WaitingVoter: "h3"}}
	check(os.WriteFile("decision.json", append(must(json.Marshal(d)), '\n'), 0o644))
}

// writeNotifications stores the messages about a K3s that crashes, and about one that would not start.
func writeNotifications() {
	in := readInputs()
	in.View.Hosts[3].Facts.K3sProblems = []fitness.K3sProblem{{Code: distro.K3sCrashing, Text: "it has exited 5 times", Next: "read its log"}}
	in.View.Hosts[4].Facts.K3sProblems = []fitness.K3sProblem{
		{Code: distro.TokenWrong, FailsStart: true, Text: "its token is wrong", Next: "set the token"}}

	problems := event.Round{Inputs: in}.Findings().Problems
	isOther := func(n event.Notice) bool { return n.Kind != event.K3sCrashes && n.Kind != event.K3sWouldNotStart }
	notify.WriteLedger("data/notify.json", "url-1", noon, slices.DeleteFunc(problems, isOther))
}

// putKeys stores a swap whose destination needs another one. So it has all four write times.
func putKeys(kv *clientv3.Client) {
	in := readInputs()
	plan := *membership.Decide(in).Plan
	plan.Goal = &membership.Goal{Voters: []string{"h1", "h4", "h5"}}

	swap := membership.Begin(in, plan, 1, "anna", "https://192.0.2.4:2380")
	measured, _ := membership.Measured(in, membership.End(in, swap, membership.Completed))
	check(etcd.NewHistory(kv, nil).Record(ctx, 1, measured))
}
