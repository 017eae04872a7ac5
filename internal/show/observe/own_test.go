package observe

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/internal/rules/cause"
	"suffrage/membership/host"
)

// scriptedUnit is restarted so many times between two readings.
type scriptedUnit struct {
	isRunning       bool
	restarts, count int
	starting        time.Duration
	flags           []string
}

func (u *scriptedUnit) Starting(context.Context) (time.Duration, error) { return u.starting, nil }

func (u *scriptedUnit) State(context.Context) (host.UnitState, error) {
	return host.UnitState{Running: u.isRunning}, nil
}

func (u *scriptedUnit) Restarts(context.Context) (int, bool, error) {
	u.count += u.restarts
	return u.count, u.isRunning || u.restarts > 0, nil
}

func (u *scriptedUnit) K3sUnit(context.Context) (k3sconfig.Unit, error) {
	program := append([]string{"k3s", "server", "--config=/dev/null", "--agent-token=hunter2"}, u.flags...)
	return k3sconfig.Unit{Program: program, EnvironmentFiles: []string{}}, nil
}

// fakeServer has K3s's files. Nothing listens at its ports.
type fakeServer struct {
	*testing.T
	o           Options
	unit        scriptedUnit
	certificate tls.Certificate
}

func newFakeServer(t *testing.T) *fakeServer {
	s := &fakeServer{T: t, unit: scriptedUnit{isRunning: true}}
	s.o = Options{K3s: true, K3sDataDir: t.TempDir(), For: time.Second, k3sUnit: &s.unit}
	s.write("db/etcd/config", "listen-metrics-urls: http://"+s.closedPort())
	s.issueCertificates(time.Now().Add(time.Hour))

	var err error
	s.o.Etcd, err = K3sServer(K3sSetup{DataDir: s.o.K3sDataDir})
	s.must(err)
	s.o.Etcd.Endpoints, s.o.Etcd.Timeout = []string{"https://" + s.closedPort()}, fitness.Duration(200*time.Millisecond)
	return s
}

func (s *fakeServer) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *fakeServer) write(name, content string) string {
	file := filepath.Join(s.o.K3sDataDir, "server", name)
	s.must(errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(content), 0o600)))
	return file
}

// issueCertificates makes one certificate, which is also its own CA.
func (s *fakeServer) issueCertificates(until time.Time) {
	public, private, err := ed25519.GenerateKey(nil)
	s.must(err)
	template := &x509.Certificate{NotAfter: until, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	s.must(err)
	key, err := x509.MarshalPKCS8PrivateKey(private)
	s.must(err)

	s.certificate = tls.Certificate{Certificate: [][]byte{cert}, PrivateKey: private}
	for _, name := range []string{"client", "server-ca", "peer-server-client", "peer-ca"} {
		s.write("tls/etcd/"+name+".crt", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert})))
		s.write("tls/etcd/"+name+".key", string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})))
	}
}

// silentPort takes connections, and answers none.
func (s *fakeServer) silentPort() net.Listener {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	s.must(err)
	s.Cleanup(func() { l.Close() })
	return l
}

func (s *fakeServer) closedPort() string {
	l := s.silentPort()
	s.must(l.Close())
	return l.Addr().String()
}

// serve returns the URL of a server that gives one answer to all requests.
func (s *fakeServer) serve(isSecure bool, answer string) string {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, answer) }))
	s.Cleanup(server.Close)
	if isSecure {
		server.TLS = &tls.Config{Certificates: []tls.Certificate{s.certificate}}
		server.StartTLS()
	} else {
		server.Start()
	}
	return server.URL
}

// listenSilently is an etcd that serves no client, with these other ports.
func (s *fakeServer) listenSilently(metrics, peers string) {
	s.o.Etcd.Endpoints = []string{"https://" + s.silentPort().Addr().String()}
	s.write("db/etcd/config", fmt.Sprintf("listen-metrics-urls: %s\nlisten-peer-urls: %s\n", metrics, peers))
}

// waitForPeers is an etcd without a leader.
func (s *fakeServer) waitForPeers(h2, h3 string) {
	page := "etcd_server_id{server_id=\"a\"} 1\netcd_server_has_leader 0\n"
	for _, name := range []string{"wal_fsync", "backend_commit"} {
		page += strings.ReplaceAll("# TYPE X histogram\nX_bucket{le=\"+Inf\"} 0\nX_count 0\n", "X", "etcd_disk_"+name+"_duration_seconds")
	}

	list := fmt.Sprintf(`[{"id":10,"name":"h1-5e1f0a21","peerURLs":[%[1]q]}, {"id":11,"name":"h2-5e1f0a22","peerURLs":[%[1]q]},
		{"id":12,"name":"h3-5e1f0a23","peerURLs":[%[2]q]}, {"id":13,"isLearner":true,"peerURLs":[%[2]q]}]`, h2, h3)
	s.listenSilently(s.serve(false, page), s.serve(true, list))
}

func (s *fakeServer) useSQLite(size int64) {
	s.must(os.RemoveAll(filepath.Join(s.o.K3sDataDir, "server/db")))
	s.must(os.Truncate(s.write("db/state.db", ""), size))
}

// serveAPI is a K3s with SQLite whose API server answers with a status.
func (s *fakeServer) serveAPI(status int) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }))
	s.Cleanup(server.Close)
	s.useSQLite(14 << 20)
	s.write("cred/admin.kubeconfig", "clusters:\n- cluster:\n    server: "+server.URL+"\n")
}

func TestRunBeginsWithThisHost(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	t.Setenv("PATH", t.TempDir()) // this machine's journal is no evidence

	for name, test := range map[string]struct {
		prepare func(*fakeServer)
		cause   cause.Cause
		words   string
	}{
		"stopped":     {func(s *fakeServer) { s.unit.isRunning = false }, cause.Down, "K3s is stopped"},
		"crash loop":  {func(s *fakeServer) { s.unit.restarts = 4 }, cause.Restarts, "4 times during this run, and 8 times in all"},
		"before etcd": {func(*fakeServer) {}, cause.Down, "but its etcd does not"},

		"no quorum": {func(s *fakeServer) {
			s.waitForPeers("https://"+s.closedPort(), "https://"+s.silentPort().Addr().String())
		},
			cause.NoQuorum, "It needs 2 of 3 voters. No answer comes from h3 (127.0.0.1:"},
		"cut off": {func(s *fakeServer) { s.waitForPeers(s.serve(true, "{}"), "https://"+s.closedPort()) }, cause.CutOff, "enough peers"},
		"hang":    {func(s *fakeServer) { s.listenSilently("http://"+s.silentPort().Addr().String(), "") }, cause.Hangs, "etcd hangs"},
		"loading": {func(s *fakeServer) { s.listenSilently("http://"+s.closedPort(), "") }, cause.Unknown, "loading or defragmenting"},

		"expired":      {func(s *fakeServer) { s.issueCertificates(time.Now().Add(-time.Hour)) }, cause.BadCertificate, "client.crt expired"},
		"large SQLite": {func(s *fakeServer) { s.useSQLite(7 << 30) }, cause.LargeDatabase, "state.db has 7.0 GiB"},
		"SQLite":       {func(s *fakeServer) { s.useSQLite(14 << 20) }, "", "found nothing wrong"},
		"a start that never ends": {func(s *fakeServer) { s.useSQLite(14 << 20); s.unit.starting = 20 * time.Minute },
			cause.NotReady, "It has been starting for 20 min."},
		"an API server that fails": {func(s *fakeServer) { s.serveAPI(500) }, cause.NotReady, "it answers with 500"},
		"a ready API server":       {func(s *fakeServer) { s.serveAPI(200) }, "", "found nothing wrong"},
		"no API server in its role": {func(s *fakeServer) { s.serveAPI(500); s.unit.flags = []string{"--disable-apiserver"} },
			"", "found nothing wrong"},
		"external datastore": {func(s *fakeServer) { s.must(os.RemoveAll(s.o.K3sDataDir + "/server/db")); s.unit.isRunning = false },
			cause.Down, "--datastore-endpoint"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newFakeServer(t)
			test.prepare(s)
			r, err := Run(t.Context(), s.o)
			if !errors.Is(err, ErrUnreachable) || r.Error == "" {
				t.Fatalf("got %v and the error %q", err, r.Error)
			}

			e := r.Evidence
			if len(e.OwnPauses) == 0 {
				t.Error("the run has not timed its own pauses")
			}

			// This machine's own load and free space are no part of the test.
			e.Voters[0].Load, e.OwnPauses, e.Server.Data, e.Server.Log = &cause.Load{}, nil, nil, nil
			e.Server.Disk = cause.DiskUse{}
			r = r.withEvidence(e)

			var first cause.Cause
			if len(r.Findings) > 0 {
				first = r.Findings[0].Cause
			}
			a := r.Answer()
			if said := strings.Join(slices.Concat(a.Lines(), a.Gaps), " "); first != test.cause || !strings.Contains(said, test.words) {
				t.Errorf("got %q, want %q with %q:\n%s", first, test.cause, test.words, said)
			}
		})
	}
}

func TestFoldersAreThoseOfEtcd(t *testing.T) {
	s := newFakeServer(t)
	data := filepath.Dir(s.write("elsewhere/db", ""))
	s.write("db/etcd/config", "data-dir: elsewhere\nlisten-metrics-urls: http://192.0.2.1:2381\n")

	files := inspectDataDir(K3sSetup{DataDir: s.o.K3sDataDir})
	if files.Data == nil || files.Data.Path != data || files.Data.Size == 0 || files.Log != files.Data {
		t.Errorf("got %+v and %+v, want %s", files.Data, files.Log, data)
	}
	if files.metrics != "" {
		t.Errorf("the metrics are at another host: %s", files.metrics)
	}
}

func TestErrorsShowNoSecret(t *testing.T) {
	s := newFakeServer(t)
	s.write("token", "K10abc::server:swordfish\n")

	hide := s.o.watchOwnServer(t.Context()).query().Hide
	if got := hide("neither hunter2 nor swordfish fits"); got != "neither [secret] nor [secret] fits" {
		t.Error(got)
	}
}

func TestSilenceSumsUpSightings(t *testing.T) {
	for want, states := range map[string][]portState{
		"refused 2 s":                          {refused, refused},
		"paused 3 s":                           {hung, hung, hung},
		"refused 1 s, paused 2 s":              {hung, hung, refused},
		"leaderless 2 s":                       {refused, loading, leaderless, leaderless},
		"refused 1 s, 1 start, leaderless 1 s": {leaderless, refused, leaderless, refused},
		"":                                     {failing},
	} {
		var s silence
		for _, state := range states {
			s.add(sighting{endpoint: "x", state: state}, time.Second)
		}

		var got []string
		v := s.voter("h1")
		if v.Refused > 0 {
			got = append(got, "refused "+v.Refused.String())
		}
		for pause := range v.Pauses {
			got = append(got, "paused "+pause.String())
		}
		if v.Restarts > 0 {
			got = append(got, fmt.Sprint(v.Restarts, " start"))
		}
		if v.Unready != nil && v.Unready.IsLeaderless {
			got = append(got, "leaderless "+v.Unready.For.String())
		}

		if strings.Join(got, ", ") != want || v.Silent != (want != "") {
			t.Errorf("%v: got %q (silent: %t), want %q", states, got, v.Silent, want)
		}
	}
}
