package install

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"suffrage/internal/base/durable"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/poll/polltest"
	"suffrage/internal/service/admission"
)

// serveNewCA runs a CA that lists these hosts, and returns its address and a code.
func serveNewCA(t *testing.T, hosts ...identity.RosterHost) (netip.AddrPort, admission.Code) {
	t.Helper()
	dir := t.TempDir()
	ca, caErr := identity.NewAuthority(dir)
	free, err := net.Listen("tcp", "127.0.80.1:0")
	if err := errors.Join(caErr, err); err != nil {
		t.Fatal(err)
	}
	at := netip.MustParseAddrPort(free.Addr().String())
	free.Close()
	hosts = append(hosts, identity.RosterHost{Name: "ca", Address: at.Addr(), Port: at.Port(), Fingerprint: ca.Key().Fingerprint()})
	list, err := ca.SignList(identity.List{Number: 5, Hosts: hosts, Authority: at})
	if err == nil {
		err = admission.ListIn(dir).Write(list)
	}
	if err != nil {
		t.Fatal(err)
	}
	server, err := admission.New(admission.Options{Dir: dir, Log: slog.New(slog.DiscardHandler),
		Agents: func(*identity.Key, func() *identity.Roster) admission.Agents { return idleAgents{} }})
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	running.Go(func() { _ = server.Run(t.Context()) })
	t.Cleanup(running.Wait)
	polltest.Until(t, time.Minute, "the CA listens", func() bool { return durable.Exists(admission.Socket(dir)) })
	return at, admission.NewCode(ca.Key().Fingerprint())
}

// idleAgents have no newer list.
type idleAgents struct{ admission.Agents }

func (idleAgents) List(context.Context, string, uint64) ([]byte, error) { return nil, nil }

func (idleAgents) SendList(context.Context, string, []byte) error { return nil }

func (idleAgents) Close() {}

func TestJoinRenewsAListedHostThatMissedANewCA(t *testing.T) {
	e := newTestInstaller(t, Options{Address: "100.64.0.1"})
	old, err := e.CreateFleet(t.Context(), 3)
	if err != nil {
		t.Fatal(err)
	}
	e.Settings.Member.DataDir = filepath.Join(e.Settings.Data, "etcd")

	at, code := serveNewCA(t)
	if err := e.checkMayJoin(t.Context(), at, code); err == nil || !strings.Contains(err.Error(), "already in another fleet") {
		t.Errorf("the line of another fleet: %v", err)
	}
	at, code = serveNewCA(t, old.Hosts...)
	if err := e.checkMayJoin(t.Context(), at, code); err != nil {
		t.Errorf("the line of its own fleet: %v", err)
	}

	wal := filepath.Join(e.Settings.Member.DataDir, "member", "wal")
	if err := errors.Join(os.MkdirAll(wal, 0o700), os.WriteFile(filepath.Join(wal, "0000000000000000-0000000000000000.wal"), nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	if err := e.checkMayJoin(t.Context(), at, code); err == nil || !strings.Contains(err.Error(), "has an etcd member") {
		t.Errorf("a voter: %v", err)
	}
}

func TestJoinAdvisesANewLineIfTheCAIsGone(t *testing.T) {
	err := new(Installer).explainRefusal(admission.ErrNoAnswer, netip.MustParseAddrPort("192.0.2.1:7404"))
	if !errors.Is(err, admission.ErrNoAnswer) || !strings.Contains(err.Error(), "run on a voter: sudo suffrage host invite") {
		t.Error(err)
	}
}
