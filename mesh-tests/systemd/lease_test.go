package systemd

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"time"

	"k8s.io/client-go/rest"

	"suffrage/fitness"
	"suffrage/internal/base/poll/polltest"
	"suffrage/internal/service/agent"
	"suffrage/lease"
	"suffrage/lease/kubernetes"
	"suffrage/lease/leasetest"
	"suffrage/membership"
	"suffrage/membership/host"
)

// journalFor is an operation that calls for the order on that host.
func journalFor(name string, o host.Order) membership.Operation {
	if o.Verb == membership.StartMember {
		return membership.Operation{ID: o.Operation, In: name}
	}
	return membership.Operation{ID: o.Operation, Out: name}
}

// orderUnderLease gives this host an order as a controller on sender does: it holds the Lease, and has written
// the journal. Then it releases the Lease.
func (m *machine) orderUnderLease(agents *agent.Client, sender string, store lease.Store, o host.Order) {
	m.t.Helper()
	hold := func(holder string, journal any) {
		polltest.NoError(m.t, lasting, "the Lease is written", func() error {
			ctx, cancel := context.WithTimeout(m.t.Context(), lasting/4)
			defer cancel()
			return leasetest.Hold(ctx, store, holder, o.Term, journal)
		})
	}
	hold(sender, journalFor(m.name, o))
	ctx, cancel := context.WithTimeout(m.t.Context(), lasting)
	defer cancel()
	m.must(agents.Order(ctx, m.name, o))
	hold("", nil)
}

// leaseAt returns the Lease at the API server of a host, with this server's token.
func (m *machine) leaseAt(apiServer *machine) lease.Store {
	m.t.Helper()
	cfg := &rest.Config{Host: "https://" + apiServer.address + ":6443", BearerToken: m.token().token}
	cfg.Insecure = true
	store, err := kubernetes.New(cfg, "suffrage")
	m.must(err)
	m.t.Cleanup(store.Close)
	return store
}

// absentServer is the address of a K3s server that is not booted.
const absentServer = mesh + "200"

// orderWithoutCluster gives an order to h1, whose K3s is only a script. For as long as that takes, the test is
// its API server, and its roster has a second host at absentServer.
func (f *fleet) orderWithoutCluster(o host.Order) {
	f.t.Helper()
	h := f.hosts["h1"]
	journal, err := json.Marshal(journalFor(h.name, o))
	h.must(err)
	record, err := json.Marshal(lease.Record{Holder: lease.Holder{Host: h.name, Instance: "1"}, Term: lease.Term(o.Term),
		Duration: fitness.Duration(time.Minute), Journal: journal})
	h.must(err)
	api := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, leaseList, record)
	}))
	route, err := net.Dial("udp", h.address+":9") // it sends nothing, and shows the test's own address
	h.must(err)
	defer route.Close()
	h.must(api.Listener.Close())
	api.Listener, err = net.Listen("tcp", route.LocalAddr().(*net.UDPAddr).IP.String()+":0")
	h.must(err)
	api.StartTLS()
	defer api.Close()

	const rosterFile, kubeconfigFile = "/etc/suffrage/roster.yaml", "/etc/suffrage/kubeconfig"
	overwrite := func(file, content string) { // it keeps the file's mode
		_, err := h.feed(content, "tee", file)
		h.must(err)
	}
	roster := h.run("cat", rosterFile)
	defer overwrite(rosterFile, roster)
	defer overwrite(kubeconfigFile, kubeconfig)
	overwrite(rosterFile, roster+"  - {name: h2, address: "+absentServer+", fingerprint: 'SHA256:B"+strings.Repeat("A", 42)+"'}\n")
	overwrite(kubeconfigFile, strings.Replace(kubeconfig, `"https://127.0.0.1:6443"`, `"`+api.URL+`", insecure-skip-tls-verify: true`, 1))

	ctx, cancel := context.WithTimeout(f.t.Context(), lasting)
	defer cancel()
	h.must(f.client.Order(ctx, h.name, o))
}

// leaseList is an API server's answer with the Lease that h1 holds.
const leaseList = `{"apiVersion": "coordination.k8s.io/v1", "kind": "LeaseList", "metadata": {"resourceVersion": "1"}, "items": [{
	"metadata": {"name": "fleet-regrade", "resourceVersion": "1", "annotations": {"suffrage.io/lease": %q}},
	"spec": {"holderIdentity": "h1_1"}}]}`
