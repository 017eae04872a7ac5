package k3s_test

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"suffrage/mesh-tests/defrag"
	"suffrage/mesh-tests/k3s"
	"suffrage/mesh-tests/part"
)

// TestDefragCost measures what the clients of each API server see of a defragmentation, beside etcdctl's.
func TestDefragCost(t *testing.T) {
	part.In(part.K3s)
	megabytes := defrag.Megabytes(t)
	f := &fleet{k3s.New(t, k3s.Options{Env: k3s.Steady}), t}
	s := run(f)
	var clients []func(context.Context) error
	for _, h := range f.Hosts {
		clients = append(clients, f.configMapWriter(h))
	}
	refused := func(context.Context) error { // without --yes it only plans
		if said, _ := s.says("db", "defrag"); !strings.Contains(said, "add --yes") {
			return fmt.Errorf("%s", said)
		}
		return nil
	}
	s.Wait("the fleet is ready", refused)
	kv, err := f.Etcd(f.Hosts...)
	must(t, err)
	defer kv.Close()
	defrag.Fragment(t, kv, megabytes, megabytes/10)
	quiet := defrag.Watch(t, clients, func() { time.Sleep(20 * time.Second) })
	s.WaitFor(20*time.Minute, "the voters are compared", func(ctx context.Context) error {
		defrag.Compact(t, kv) // a big database is compared at compactions
		time.Sleep(10 * time.Second)
		return refused(ctx)
	})

	ours := defrag.Watch(t, clients, func() {
		said, err := s.says("db", "defrag", "--soak", "5s", "--yes")
		t.Log(said)
		must(t, err)
	})
	ca, cert, key := f.Hosts[0].Certificate()
	theirs := defrag.Watch(t, clients, func() { defrag.Etcdctl(t, f.Hosts[0].ClientURL(), ca, cert, key) })
	load, _ := os.ReadFile("/proc/loadavg")
	t.Logf("%d MB in use, load %s| | took | longest gap | failed |\n| nothing | %s |\n| suffrage db defrag | %s |\n| etcdctl defrag --cluster | %s |\n%v", megabytes, load, quiet, ours, theirs, ours.Errors)
}

// configMapWriter returns a function that writes a ConfigMap through one host's API server.
func (f *fleet) configMapWriter(h *k3s.Host) func(context.Context) error {
	var file string
	f.Wait(h.Name+" has a kubeconfig", func(context.Context) (err error) {
		file, err = h.Kubeconfig()
		return err
	})
	cfg, err := clientcmd.BuildConfigFromFlags("", file)
	must(f.t, err)
	client, err := rest.HTTPClientFor(cfg)
	must(f.t, err)
	f.t.Cleanup(client.CloseIdleConnections)
	return func(ctx context.Context) error {
		body := fmt.Sprintf(`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":%q},"data":{"at":"%d"}}`, h.Name, time.Now().UnixNano())
		req, err := http.NewRequestWithContext(ctx, http.MethodPatch, cfg.Host+"/api/v1/namespaces/default/configmaps/"+h.Name+"?fieldManager=test", strings.NewReader(body))
		if err != nil {
			return err
		}
		req.Header.Set("Content-Type", "application/apply-patch+yaml")
		answer, err := client.Do(req)
		if err != nil {
			return err
		}
		if answer.Body.Close(); answer.StatusCode >= 300 {
			return fmt.Errorf("%s: %s", h.Name, answer.Status)
		}
		return nil
	}
}
