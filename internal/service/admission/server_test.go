package admission

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"suffrage/internal/base/identity"
)

// fakeAgents are agents that keep the lists they are sent.
type fakeAgents struct {
	mu   sync.Mutex
	have map[string][]byte
	// roots are the root keys that they tell. While cut is set, nobody reaches them.
	roots map[string]identity.Root
	cut   bool
}

func (h *fakeAgents) Root(_ context.Context, name string) (identity.Root, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if root, ok := h.roots[name]; ok {
		return root, nil
	}
	return identity.Root{}, errors.New("its agent is too old")
}

func (h *fakeAgents) List(_ context.Context, name string, after uint64) ([]byte, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if text := h.have[name]; text != nil && !h.cut && !strings.Contains(string(text), fmt.Sprintf(`"number":%d,`, after)) {
		return text, nil
	}
	return nil, nil
}

func (h *fakeAgents) SendList(_ context.Context, name string, text []byte) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.cut {
		h.have[name] = text
	}
	return nil
}

func (h *fakeAgents) Close() {}

type rig struct {
	t      testing.TB
	dir    string
	at     netip.AddrPort
	agents *fakeAgents
	etcd   *fakeRegister
	*Server
}

func newRig(t testing.TB) *rig {
	t.Helper()
	r := &rig{t: t, dir: t.TempDir(), agents: &fakeAgents{have: map[string][]byte{}, roots: map[string]identity.Root{}}, etcd: &fakeRegister{}}
	authority, err := identity.NewAuthority(r.dir)
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.78.1:0")
	if err != nil {
		t.Fatal(err)
	}
	r.at = netip.MustParseAddrPort(l.Addr().String())
	l.Close()
	first := hostN(1)
	first.Address = r.at.Addr()
	list, err := authority.SignList(identity.List{Number: 1, Hosts: []identity.RosterHost{first}, Authority: r.at, Voters: 3, First: []string{"h1"}})
	if err != nil {
		t.Fatal(err)
	}
	if err := ListIn(r.dir).Write(list); err != nil {
		t.Fatal(err)
	}
	r.openServer()
	return r
}

func (r *rig) openServer() {
	r.t.Helper()
	var err error
	if r.Server, err = New(r.options(r.dir)); err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) options(dir string) Options {
	return Options{Dir: dir, Software: "1.0", Etcd: "3.7.3", Log: slog.New(slog.DiscardHandler),
		Agents:   func(*identity.Key, func() *identity.Roster) Agents { return r.agents },
		Register: func(*identity.Authority, *identity.List) Register { return r.etcd }}
}

func (r *rig) run(t *testing.T) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- r.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(time.Millisecond) {
		if r.command(t, "pending", OwnerRequest{}, &Open{}) == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatal("it does not listen")
		}
	}
}

func (r *rig) command(t *testing.T, name string, w OwnerRequest, into any) error {
	t.Helper()
	return Command(t.Context(), r.dir, name, w, into)
}

func (r *rig) newcomer(i byte) Newcomer {
	key, err := identity.GenerateKey()
	if err != nil {
		r.t.Fatal(err)
	}
	h := hostN(i)
	h.Fingerprint = key.Fingerprint()
	return Newcomer{Key: key, Host: h, Authority: r.at, Software: "1.0", Etcd: "3.7.3"}
}

func refusalReason(err error) Reason {
	if r, ok := errors.AsType[*Refused](err); ok {
		return r.Reason
	}
	return ""
}

func TestJoin(t *testing.T) {
	r := newRig(t)
	r.run(t)
	code := func() Code {
		t.Helper()
		var i Invited
		if err := r.command(t, "invite", OwnerRequest{}, &i); err != nil {
			t.Fatal(err)
		}
		c, err := ParseCode(i.Code)
		if err != nil || i.Authority != r.at.String() {
			t.Fatalf("%+v: %v", i, err)
		}
		return c
	}
	ctx, first := t.Context(), code()
	h2, h3 := r.newcomer(2), r.newcomer(3)
	a, err := h2.Join(ctx, first)
	if err != nil {
		t.Fatal(err)
	}
	cert, err := identity.ParseCertificate([]byte(a.Certificate))
	if err != nil {
		t.Fatal(err)
	}
	ca, err := identity.ParseCertificate([]byte(a.Authority))
	if err != nil {
		t.Fatal(err)
	}
	if p := identity.CheckCertificate(cert, h2.Host, []*x509.Certificate{ca}, time.Now()); len(p) > 0 {
		t.Errorf("its certificate: %v", p)
	}
	if l := r.List(); l.Number != 2 || string(l.Text()) != a.List || string(r.agents.have["h1"]) != a.List {
		t.Errorf("list %d; h1 has %s", l.Number, r.agents.have["h1"])
	}
	if _, err := h2.Join(ctx, first); err != nil || r.List().Number != 2 {
		t.Errorf("after an interruption: %v, list %d", err, r.List().Number)
	}
	if _, err := h3.Join(ctx, first); refusalReason(err) != UsedCode {
		t.Errorf("a used code: %v", err)
	}
	wrong := first
	wrong.Secret[0]++
	if _, err := h3.Join(ctx, wrong); refusalReason(err) != WrongCode || strings.Contains(err.Error(), "h1") {
		t.Errorf("a wrong code: %v", err)
	}
	wrong = first
	wrong.Fleet[0]++
	if _, err := h3.Join(ctx, wrong); err == nil || !strings.Contains(err.Error(), "another fleet answers there") {
		t.Errorf("another fleet: %v", err)
	}
	second := code()
	if _, err := h2.Join(ctx, second); err != nil {
		t.Errorf("a host that is in the fleet, with the code that h3 uses below: %v", err)
	}
	old := h3
	old.Etcd = "3.5.0"
	if _, err := old.Join(ctx, second); refusalReason(err) != OtherEtcd {
		t.Errorf("another version: %v", err)
	}
	taken := h3
	taken.Host.Name = "h2"
	if _, err := taken.Join(ctx, second); refusalReason(err) != Taken || !strings.Contains(err.Error(), "choose another name") {
		t.Errorf("a taken name: %v", err)
	}
	if _, err := h3.Join(ctx, second); err != nil {
		t.Errorf("the same code with its own name: %v", err)
	}
	reinstalled, third := r.newcomer(2), code()
	if _, err := reinstalled.Join(ctx, third); refusalReason(err) != Taken {
		t.Errorf("a new key for h2: %v", err)
	}
	if err := r.command(t, "remove", OwnerRequest{Host: "h2", Founded: true}, &OwnerRequest{}); err != nil {
		t.Fatal(err)
	}
	if _, err := h2.Join(ctx, first); refusalReason(err) != WrongCode {
		t.Errorf("a removed host comes back with its old code: %v", err)
	}
	if l := r.List(); l.Number != 4 || len(l.Hosts) != 2 || l.Voters != 0 {
		t.Errorf("list %+v", l)
	}
	if _, err := reinstalled.Join(ctx, third); err != nil {
		t.Errorf("the same line after the old h2 was removed: %v", err)
	}
}

// TestAdmit: a host without a code waits until its owner confirms it.
func TestAdmit(t *testing.T) {
	r := newRig(t)
	r.run(t)
	h4 := r.newcomer(4)
	fleet, err := h4.Fleet(t.Context())
	if err != nil || fleet != r.authority.Key().Fingerprint() {
		t.Fatalf("%v, %v", fleet, err)
	}
	if _, err := h4.Ask(t.Context(), fleet); refusalReason(err) != Waits {
		t.Errorf("nobody confirmed it: %v", err)
	}
	var open Open
	if err := r.command(t, "pending", OwnerRequest{}, &open); err != nil || len(open.Asking) != 1 || open.Asking[0].Host != h4.Host || open.Fingerprint != fleet {
		t.Errorf("%+v, %v", open, err)
	}
	if err := r.command(t, "admit", OwnerRequest{Host: "h4"}, &identity.RosterHost{}); err != nil {
		t.Fatal(err)
	}
	if _, err := h4.Ask(t.Context(), fleet); err != nil {
		t.Error(err)
	}
	if err := Command(t.Context(), t.TempDir(), "pending", OwnerRequest{}, &open); !errors.Is(err, ErrNoAuthority) {
		t.Errorf("another host: %v", err)
	}
}

// TestHighestNumber: an authority from a backup goes on above what the hosts have.
func TestHighestNumber(t *testing.T) {
	r := newRig(t)
	newer := *r.List()
	newer.Number, newer.Hosts = 7, append(newer.Hosts, hostN(8))
	signed, err := r.authority.SignList(newer)
	if err != nil {
		t.Fatal(err)
	}
	r.agents.have["h1"] = signed.Text()
	err = r.editAndSign(t.Context(), func(l *identity.List) (bool, error) { return addHost(l, hostN(9)) })
	if l := r.List(); err != nil || l.Number != 8 || len(l.Hosts) != 3 {
		t.Errorf("%v; list %d with %d hosts", err, l.Number, len(l.Hosts))
	}
	r.openServer()
	if r.List().Number != 8 {
		t.Errorf("after a restart: list %d", r.List().Number)
	}
}

func TestTriesAreBounded(t *testing.T) {
	var all rateLimiter
	now := time.Now()
	a, b := netip.MustParseAddr("100.64.0.1"), netip.MustParseAddr("100.64.0.2")
	for range maxRequestsPerMinute {
		if !all.allow(a, now) {
			t.Fatal("too early")
		}
	}
	if all.allow(a, now) || !all.allow(b, now) || !all.allow(a, now.Add(time.Minute)) {
		t.Error("each address has so many a minute")
	}
}

// TestClock: a host whose clock is off learns it before etcd trips over it.
func TestClock(t *testing.T) {
	r := newRig(t)
	n := r.newcomer(5)
	shown, err := x509.ParseCertificate(clientCertificate(t, n.Key))
	if err != nil {
		t.Fatal(err)
	}
	for off, want := range map[time.Duration]string{-3 * time.Hour: "3h0m0s slow", 2 * time.Minute: "2m0s fast", time.Second: ""} {
		c := NewCode(r.authority.Key().Fingerprint())
		if _, err := r.store.Invite(c, time.Now()); err != nil {
			t.Fatal(err)
		}
		csr, err := identity.Request(n.Key, "h5", n.Host.Address)
		if err != nil {
			t.Fatal(err)
		}
		body, err := json.Marshal(Request{Secret: hex.EncodeToString(c.Secret[:]), Certificate: string(csr), Etcd: "3.7.3", Now: time.Now().Add(off)})
		if err != nil {
			t.Fatal(err)
		}
		req := httptest.NewRequest(http.MethodPost, "/v1/join", bytes.NewReader(body))
		req.TLS = &tls.ConnectionState{PeerCertificates: []*x509.Certificate{shown}}
		w := httptest.NewRecorder()
		r.Join(w, req)
		if (w.Code == http.StatusOK) != (want == "") || !strings.Contains(w.Body.String(), want) {
			t.Errorf("%v: %d %s", off, w.Code, w.Body)
		}
	}
}

// FuzzJoin sends anything as a stranger: he enters nowhere, and learns no host.
func FuzzJoin(f *testing.F) {
	r := newRig(f)
	n := r.newcomer(5)
	csr, err := identity.Request(n.Key, "h5", n.Host.Address)
	if err != nil {
		f.Fatal(err)
	}
	ask := func(secret string) []byte {
		b, _ := json.Marshal(Request{Secret: secret, Certificate: string(csr), Etcd: "3.7.3", Now: time.Now()})
		return b
	}
	f.Add(ask(""))
	f.Add(ask("00"))
	f.Add(ask(strings.Repeat("00", 16)))
	f.Add([]byte(`{"secret":1}`))
	shown, err := x509.ParseCertificate(clientCertificate(f, n.Key))
	if err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		r.limiter = rateLimiter{}
		req := httptest.NewRequest(http.MethodPost, "/v1/join", bytes.NewReader(body))
		req.TLS = &tls.ConnectionState{PeerCertificates: []*x509.Certificate{shown}}
		w := httptest.NewRecorder()
		r.Join(w, req)
		if w.Code != http.StatusForbidden || strings.Contains(w.Body.String(), "h1") || r.List().Number != 1 {
			t.Errorf("%q: %d %s", body, w.Code, w.Body)
		}
	})
}

// clientCertificate is what a host shows in its connections.
func clientCertificate(t testing.TB, key *identity.Key) []byte {
	t.Helper()
	c := identity.JoinClientTLS(key, func(identity.Fingerprint) error { return nil })
	return c.Certificates[0].Certificate[0]
}
