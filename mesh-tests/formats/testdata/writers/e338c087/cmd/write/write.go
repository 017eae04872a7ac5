package main

import (
	"encoding/json"
	"os"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/owner/install"
	"suffrage/internal/rules/cause"
	"suffrage/internal/rules/distro"
	"suffrage/internal/service/agent"
	"suffrage/internal/service/incidentlog"
	"suffrage/membership"
	"suffrage/membership/control"
	"suffrage/membership/etcd"
)

// write stores format 10, and a backup. It needs root, because the release gives K3s's files to that user.
func write() {
	writeReleased("released")
	interrupt(install.LeaveProcedure(hostSettings()))
	writeIncidents()
	writeRecordings()
	inEtcd(createDatastore("../etcd"), func(client *clientv3.Client) {
		putSwap(client)
		putK3sKeys(client)
		writeBackup(client)
	})
}

func writeIncidents() {
	exits := &incidentlog.Exits{Program: "K3s", Count: 1, First: later, Last: later, Quote: "The log says that its member was removed."}
	record := incidentlog.Record{Since: noon, List: []incidentlog.Incident{
		{From: later, To: later, Cause: "not-a-member", Summary: "h1 is no member of its etcd cluster.", Exits: exits},
		{From: noon.Add(time.Minute), To: noon.Add(time.Minute), Cause: cause.NotReady, Summary: "K3s is not ready on h1."},
		{From: noon, To: noon, Cause: cause.HostDown, Summary: "h1 keeps going down."},
	}}

	check(os.MkdirAll("data/agent", 0o700))
	check(incidentlog.WriteRecord("data/agent/"+agent.IncidentsName, later, record))
}

func readInputs() membership.Inputs {
	return must(membership.ReadInputs(must(os.ReadFile(released + "/tree/membership/testdata/inputs/slow-voter.inputs.json"))))
}

// writeRecordings stores inputs, a decision and an outlook that have each new key. Users get decisions from commands with --json.
func writeRecordings() {
	in := readInputs()
	d := membership.Decide(in)

	facts := in.View.Hosts[0].Facts
	facts.K3sJoinsAt, facts.K3sCarry = "192.0.2.9:6443", &fitness.K3sCarry{Unknown: []string{"new-flag"}}
	for _, code := range []string{distro.K3sOff, distro.K3sReset, distro.DiskMissing, distro.DataMoved, distro.MarkerMissing} {
		facts.K3sProblems = append(facts.K3sProblems, fitness.K3sProblem{Code: code, Text: "K3s is off", Next: "start it"})
	}
	in.View.Hosts[0].Facts = facts
	check((&control.Recorder{Dir: "data/decisions", MaxFiles: 10, MaxBytes: 1 << 20}).Keep(in, d))

	d.Destination.AfterLeaderMove, d.Destination.Gathered = membership.WriteCost{Write: 0.05, Degraded: 0.1}, []string{"h1", "h4"}
	d.Notes = []membership.Note{
		{Code: membership.VotesGather, Advice: advice.Textf("The votes would be in one place.")},
		{Code: membership.K3sUntested, Advice: advice.Textf("h1 runs a newer K3s than those tested.")},
	}
	check((&control.Timeline{Dir: "data/decisions", MaxBytes: 1 << 20}).Note(in, d))
	check(os.WriteFile("decision.json", append(must(json.Marshal(d)), '\n'), 0o644))
}

// putSwap stores an undone swap that has each kind of level.
func putSwap(client *clientv3.Client) {
	in := readInputs()
	swap := membership.Begin(in, *membership.Decide(in).Plan, 1, "anna", "https://192.0.2.4:2380")
	swap.Figures = append(swap.Figures, membership.LevelFigures()...)
	check(etcd.NewHistory(client, nil).Record(ctx, 1, membership.End(in, swap, membership.Undone)))
}
