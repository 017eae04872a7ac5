package observe

import (
	"net"
	"testing"

	"google.golang.org/grpc"

	"suffrage/internal/rules/cause"
	"suffrage/membership/etcd"
)

func listen(t *testing.T) (net.Listener, string) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	return l, "http://" + l.Addr().String()
}

func TestPingsSeeARestart(t *testing.T) {
	l, endpoint := listen(t)
	server := grpc.NewServer()
	go func() { _ = server.Serve(l) }()
	defer server.Stop()
	p, _ := Options{}.newPinger(endpoint)
	p.endpoint.Host = "127.0.0.1:0" // nothing can listen there
	p.connectAndPing(t.Context())
	p.endpoint.Host = l.Addr().String()
	p.connectAndPing(t.Context())
	p.connectAndPing(t.Context())
	p.sendLarge(t.Context())
	if v := p.voter; v.Refused == 0 || v.Restarts != 1 || v.Unreachable != 0 || len(v.Pings) == 0 {
		t.Errorf("voter: %+v", v)
	}
	if l := p.link; l.Sent < 2*minPingsPerConnection || l.LargeSent != 1 || l.LargeLost != 0 {
		t.Errorf("link: %+v", l)
	}
}

func TestEndpointWhoseKernelAloneAnswersHangs(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	_, endpoint := listen(t)
	o := Options{Etcd: etcd.Config{Endpoints: []string{endpoint, "http://127.0.0.1:0"}}}
	if found := cause.Find(o.examineEndpoints(t.Context())); len(found) != 1 || found[0].Cause != cause.Hangs {
		t.Errorf("%+v", found)
	}
}
