package life

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"
)

// Real API servers on the datastore endpoints.

const (
	datastoreDropIn = "/etc/rancher/k3s/config.yaml.d/90-suffrage-datastore.yaml"
	// apiServerPort is that of K3s's own kube-apiserver too.
	apiServerPort = 6444
	// controllerManagerPort shows that a real K3s is a full server. Its other hosts have a load balancer on apiServerPort.
	controllerManagerPort = 10257
	apiServerDir          = "/etc/kubernetes/"
	// kubernetesStart is how long an API server or K3s may take to start.
	kubernetesStart = 3 * time.Minute
)

// apiServerScript starts the program in its argument with the datastore that Suffrage has set for K3s.
const apiServerScript = `#!/bin/sh
cd ` + apiServerDir + `
exec "$@" $(sed -n 's/-endpoint:/-servers:/; s/^datastore-\(.*\): "\(.*\)"/--etcd-\1=\2/p' ` + datastoreDropIn + `) \
  --bind-address=127.0.0.1 --cert-dir=. --token-auth-file=tokens.csv --endpoint-reconciler-type=none \
  --service-account-issuer=https://kubernetes.default.svc --service-account-key-file=sa.key --service-account-signing-key-file=sa.key
`

const apiServerUnit = `[Unit]
StartLimitIntervalSec=0
After=suffrage-agent.service suffrage-member.service

[Service]
ExecStart=` + apiServerDir + `start %s --advertise-address=%s --secure-port=%d
Restart=always
RestartSec=5
TimeoutStopSec=5

[Install]
WantedBy=multi-user.target
`

func (l *life) runsKubeAPIServer(h *host) bool { return slices.Index(l.hosts, h) < l.setup.apiServers }

// startKubeAPIServer starts or restarts the API server of a host that has joined, if the set-up gives it one.
func (l *life) startKubeAPIServer(h *host) {
	if !l.runsKubeAPIServer(h) {
		return
	}
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	l.must(err)
	encoded := pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})
	l.put(h, apiServerDir+"sa.key", string(encoded), 0o600)
	l.put(h, apiServerDir+"tokens.csv", "life,life,life,system:masters\n", 0o600)
	l.put(h, apiServerDir+"start", apiServerScript, 0o755)
	l.put(h, "/etc/systemd/system/kube-apiserver.service", fmt.Sprintf(apiServerUnit, l.lab.APIServer, h.Address(), apiServerPort), 0o644)
	_, err = h.sh("systemctl enable kube-apiserver && systemctl restart kube-apiserver")
	l.must(err)
}

// awaitKubeAPIServers gives them the time to start. checkTruth reports one that still fails.
func (l *life) awaitKubeAPIServers() {
	for _, h := range l.hosts {
		if h.usable() {
			_ = within(kubernetesStart, func() error { return l.writeToKubeAPIServer(h) })
		}
	}
}

// writeToKubeAPIServer creates a ConfigMap through a host's API server, if it has one.
func (l *life) writeToKubeAPIServer(h *host) error {
	if !l.runsKubeAPIServer(h) {
		return nil
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(h.read(apiServerDir + "apiserver.crt"))
	client := http.Client{Timeout: callTimeout, Transport: &http.Transport{
		DialContext:       func(ctx context.Context, _, address string) (net.Conn, error) { return h.Dial(ctx, address) },
		TLSClientConfig:   &tls.Config{RootCAs: roots},
		DisableKeepAlives: true,
	}}
	url := fmt.Sprintf("https://127.0.0.1:%d/api/v1/namespaces/default/configmaps", apiServerPort)
	request, err := http.NewRequest(http.MethodPost, url, strings.NewReader(`{"metadata": {"generateName": "life-"}}`))
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer life")
	answer, err := client.Do(request)
	if err != nil {
		return fmt.Errorf("the API server on %s cannot write: %w", h.Name(), err)
	}
	defer answer.Body.Close()
	return failIf(answer.StatusCode != http.StatusCreated, "the API server on %s answers a write with %s", h.Name(), answer.Status)
}
