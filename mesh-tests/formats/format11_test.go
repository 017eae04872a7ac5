package formats

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"log/slog"
	"net/netip"
	"os"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/logging"
	"suffrage/internal/datastore/move"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/machine"
	"suffrage/internal/owner/unfinished"
	"suffrage/internal/rules/distro"
	"suffrage/internal/rules/event"
	"suffrage/internal/rules/request"
	"suffrage/internal/service/notify"
	"suffrage/membership"
	"suffrage/membership/control"
	"suffrage/membership/etcd"
)

const format11 = "b39428a9"

// storedSettings returns those of a host without K3s whose files are in the working directory.
func storedSettings(t *testing.T) settings.Settings {
	t.Helper()
	dir, err := os.Getwd()
	must(t, err)
	must(t, os.WriteFile("etc/own.yaml", []byte("host: h1\ndir: "+dir+"/etc\ndata: "+dir+"/data\n"), 0o600))
	s, err := settings.Load(dir + "/etc/own.yaml")
	must(t, err)
	return s
}

func TestRestoreOfAK3sThatUsesOurEtcd(t *testing.T) {
	enter(t, format11)
	var got unfinished.Restore
	_, err := unfinished.Journal(storedSettings(t)).Load(unfinished.RestoreName, &got)
	wantRead(t, got, err, unfinished.Restore{
		From: "fleet.age", Host: "h1", Revision: 42, K3sClient: "k3s.service", AddsK3sSettings: true, K3sLacksS3: true})
}

func TestAdoptionKeepsTheElectionTimeout(t *testing.T) {
	enter(t, format11)
	var got move.State
	err := machine.ReadJSON(unfinished.MoveFile(storedSettings(t)), &got)
	wantRead(t, got.Plan, err, &move.Plan{ID: "0a0b0c0d", Direction: move.Adopt, Hosts: []string{"h1"}, KeepElectionTimeout: true})
}

func TestSettingsOfTheLog(t *testing.T) {
	enter(t, format11)
	s, err := settings.Read("etc/log.yaml")
	wantRead(t, s.Log, err, logging.Config{Level: "debug", Format: "json"})
}

func TestChangedLimit(t *testing.T) {
	enter(t, format11)
	got := storedSettings(t).LimitHistory(later.Add(time.Minute))
	wantEqual(t, got.Present.WALFsync, fitness.Duration(25*time.Millisecond))
	former := got.Present
	former.WALFsync = fitness.Duration(10 * time.Millisecond)
	wantEqual(t, got.Former, []control.FormerLimits{{Limits: former, Until: later}})
}

func TestUnsignedProofs(t *testing.T) {
	enter(t, format11)
	source, h1 := storedSettings(t).HostList(), firstHost(t)
	want := identity.Replacement{Cluster: "c0", At: noon, Address: netip.MustParseAddr("192.0.2.9")}
	public := loadKey(t, "etc/host.key").SignReplacement("", noon).Key // only a signature shows it
	asker := &x509.Certificate{PublicKeyAlgorithm: x509.Ed25519, PublicKey: public}
	wantEqual(t, source.ReplacementFor(tls.ConnectionState{PeerCertificates: []*x509.Certificate{asker}}), &want)

	roster, err := source.Load()
	must(t, err)
	want.FoundAt, want.Unconfirmed, want.KeptRunning = h1.Fingerprint, true, true
	wantEqual(t, source.KeptReplacement(roster), &want)
}

func TestRecordedAnnotationsAndDoubt(t *testing.T) {
	enter(t, format11)
	in, err := membership.ReadInputs(readFile(t, "data/decisions/*.inputs.json"))
	must(t, err)

	h := in.View.Hosts[0]
	mistake := membership.MarkMistake{IsLabel: true, Key: "suffrage.io/pined", Value: "yes", MeantKey: "suffrage.io/pinned", MeantValue: true}
	wantEqual(t, h.Node, &membership.Node{
		UntrustedMark: true, Pinned: true, LastBalancer: "kube-system/kube-vip", UnknownAnnotations: "suffrage.io/later", MarkMistake: &mistake})
	wantEqual(t, h.OtherVoters, []string{"h2", "h3"})
	wantEqual(t, h.Facts.Backup, &fitness.BackupFacts{HasKey: true, Failed: "it is not proven", Doubt: "no-token"})
	wantEqual(t, h.Facts.K3sProblems, []fitness.K3sProblem{{Code: distro.UnitDiffers, Text: "its units differ", Next: "compare them"}})
}

func TestRiskOfAnAdvice(t *testing.T) {
	enter(t, format11)
	var d membership.Decision
	err := json.Unmarshal(readFile(t, "decision.json"), &d)
	wantRead(t, d.Notes, err, []membership.Note{{Advice: advice.Text{{Words: "reset the cluster", Risk: advice.LosesData}}}})
}

func TestNotificationOfAnUnfitVoter(t *testing.T) {
	enter(t, format11)
	ledger := notify.New(notify.Options{File: "data/notify.json", Log: slog.Default()}).Status()["url-1"].Ledger
	if len(ledger) != 1 {
		t.Fatalf("the ledger is %+v", ledger)
	}
	wantEqual(t, ledger[0].Kind, event.VoterUnfit)
	wantEqual(t, ledger[0].Title, "voter h3 is unfit")
	wantEqual(t, ledger[0].Began, noon)
}

func TestJudgedAndSeenMarks(t *testing.T) {
	enter(t, format11)
	kv := loadKeys(t)
	trust, err := etcd.LoadAnnotationTrust(t.Context(), kv)
	wantRead(t, trust, err, etcd.AnnotationTrust{"h4": true, "h5": false})

	seen, err := etcd.LoadSeenMarks(t.Context(), kv)
	wantRead(t, seen, err, map[string]event.HostMarks{"h4": {
		ByCommand:    membership.Mark{Eligible: &membership.Say{Value: true, By: "anna", At: noon}},
		ByAnnotation: membership.Mark{Pinned: &membership.Say{Value: true, By: "kubectl on its Node", Reason: "rack"}},
	}})
}

func TestEndsOfRequests(t *testing.T) {
	enter(t, format11)
	words, err := etcd.LogEntries(t.Context(), loadKeys(t), 10)
	must(t, err)

	ends := map[request.Outcome]string{}
	for _, w := range words {
		for _, outcome := range []request.Outcome{request.Refused, request.Replaced} {
			if title, isEnd := w.EndsRequest(outcome); isEnd {
				ends[outcome] = title + ", because " + w.Reason
			}
		}
	}
	wantEqual(t, ends, map[request.Outcome]string{
		request.Refused: "swap h3 → h4, because h3 is pinned", request.Replaced: "5 voters, because ben asked for 7 voters"})
}
