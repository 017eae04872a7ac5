package main

import (
	"encoding/json"
	"net/netip"
	"os"
	"slices"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/identity"
	"suffrage/internal/datastore/move"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/machine"
	"suffrage/internal/owner/machine/machinetest"
	"suffrage/internal/owner/recovery"
	"suffrage/internal/owner/unfinished"
	"suffrage/internal/rules/distro"
	"suffrage/internal/rules/event"
	"suffrage/internal/rules/request"
	"suffrage/internal/service/notify"
	"suffrage/membership"
	"suffrage/membership/control"
	"suffrage/membership/etcd"
)

// write stores format 11. It needs root, because the release gives K3s's files to that user. It runs as a test, because the
// release's stand-ins for a host and for systemd need one.
func write() {
	all := func(_, _ string) (bool, error) { return true, nil }
	testing.Main(all, []testing.InternalTest{{Name: "Write", F: writeAll}}, nil, nil)
}

func writeAll(t *testing.T) {
	machinetest.UseManager(t, k3sUnit{})
	writePromoted(t, "promoted")
	writeLeft(t, "left")
	interrupt(recovery.RestoreProcedure(hostSettings(), unfinished.Restore{
		From: "fleet.age", Host: "h1", Revision: 42, K3sClient: "k3s.service", AddsK3sSettings: true, K3sLacksS3: true}))
	writeAdoption()
	writeSettings()
	writeRecordings()
	writeNotification()
	inEtcd(createDatastore("../etcd"), func(client *clientv3.Client) {
		putSwap(client)
		putMarks(client)
		putEndedRequests(client)
		putK3sKeys(client)
		writeBackups(client)
	})
	writeProofs()
}

func writeAdoption() {
	s := hostSettings()
	plan := &move.Plan{ID: "0a0b0c0d", Direction: move.Adopt, Hosts: []string{"h1"}, KeepElectionTimeout: true}
	check(os.MkdirAll(unfinished.MoveDir(s), 0o700))
	check(machine.WriteJSON(unfinished.MoveFile(s), move.State{Plan: plan}))
}

// writeSettings changes a limit for the fleet after an hour, and the log for the host.
func writeSettings() {
	const file = "etc/log.yaml"
	base := []byte("host: h1\ndata: " + must(os.Getwd()) + "/data\n")
	check(os.WriteFile("../own.yaml", base, 0o644))
	check(must(settings.Load("../own.yaml")).SaveLimitHistory(noon))
	shared := map[string]string{"controller.limits.wal_fsync": "25ms"}
	check(must(settings.Load("../own.yaml")).SaveShared(shared, settings.Usage{}))
	check(must(settings.Load("../own.yaml")).SaveLimitHistory(later))

	own, _, err := settings.Change{Set: map[string]string{"log.level": "debug", "log.format": "json"}}.ApplyLocal(file, []byte("host: h1\n"))
	check(err)
	check(os.WriteFile(file, own, 0o644))
}

// writeProofs stores an unsigned proof that h1 hands out, and one that it has fetched from a host of its own list.
func writeProofs() {
	source, key := hostSettings().HostList(), must(identity.LoadKey("etc/host.key"))
	proof := identity.Replacement{Cluster: "c0", At: noon, Address: netip.MustParseAddr("192.0.2.9")}
	check(source.AddFormerFleet(identity.FormerFleet{Replacement: proof, Hosts: []identity.Fingerprint{key.Fingerprint()}}))

	fetched := proof.FetchedFrom(identity.RosterHost{Fingerprint: key.Fingerprint()})
	fetched.KeptRunning = true
	check(source.KeepReplacement(fetched))
}

func readInputs() membership.Inputs {
	return must(membership.ReadInputs(must(os.ReadFile(released + "/tree/membership/testdata/inputs/slow-voter.inputs.json"))))
}

// writeRecordings stores inputs and a decision that have each new key. Users get decisions from commands with --json.
func writeRecordings() {
	in := readInputs()
	d := membership.Decide(in)

	h := &in.View.Hosts[0]
	h.OtherVoters = []string{"h2", "h3"}
	h.Node = &membership.Node{UntrustedMark: true, Pinned: true, LastBalancer: "kube-system/kube-vip", UnknownAnnotations: "suffrage.io/later",
		MarkMistake: &membership.MarkMistake{
			IsLabel: true, Key: "suffrage.io/pined", Value: "yes", MeantKey: "suffrage.io/pinned", MeantValue: true}}
	h.Facts.Backup = &fitness.BackupFacts{HasKey: true, Failed: "it is not proven", Doubt: "no-token"}
	h.Facts.K3sProblems = []fitness.K3sProblem{{Code: distro.UnitDiffers, Text: "its units differ", Next: "compare them"}}
	check((&control.Recorder{Dir: "data/decisions", MaxFiles: 10, MaxBytes: 1 << 20}).Keep(in, d))

	d.Notes = []membership.Note{{Advice: advice.LosesData.Stepf("reset the cluster")}}
	check(os.WriteFile("decision.json", append(must(json.Marshal(d)), '\n'), 0o644))
}

func writeNotification() {
	in := readInputs()
	in.Policy.Mode = membership.DryRun
	problems := event.Round{Inputs: in, Decision: membership.Decide(in)}.Findings().Problems
	isOther := func(n event.Notice) bool { return n.Kind != event.VoterUnfit }
	notify.WriteLedger("data/notify.json", "url-1", noon, slices.DeleteFunc(problems, isOther))
}

// putSwap stores a swap that began in mode active.
func putSwap(client *clientv3.Client) {
	in := readInputs()
	plan := *membership.Decide(in).Plan
	in.Policy.Mode = membership.Active
	swap := membership.Begin(in, plan, 1, "anna", "https://192.0.2.4:2380")
	check(etcd.NewHistory(client, nil).Record(ctx, 1, membership.End(in, swap, membership.Completed)))
}

func putMarks(client *clientv3.Client) {
	asController(client, func(l etcd.Leadership) {
		check(etcd.SaveAnnotationTrust(ctx, client, l, etcd.AnnotationTrust{"h4": true, "h5": false}))
		marks := event.HostMarks{
			ByCommand:    membership.Mark{Eligible: &membership.Say{Value: true, By: "anna", At: noon}},
			ByAnnotation: membership.Mark{Pinned: &membership.Say{Value: true, By: "kubectl on its Node", Reason: "rack"}},
		}
		check(etcd.SaveSeenMarks(ctx, client, l, "h4", marks, noon))
	})
}

// putEndedRequests stores a refused request, and a replaced one.
func putEndedRequests(client *clientv3.Client) {
	swap := membership.Request{Out: "h3", In: "h4", By: "anna", At: later}
	check(etcd.PutRequest(ctx, client, swap))
	check(etcd.ClearRequest(ctx, client, nil, swap, &request.End{Outcome: request.Refused, Why: "h3 is pinned"}))
	check(etcd.SetTarget(ctx, client, membership.Request{Target: 5, By: "anna", At: later.Add(time.Minute)}, true))
	check(etcd.SetTarget(ctx, client, membership.Request{Target: 7, By: "ben", At: later.Add(2 * time.Minute)}, true))
}
