package ready

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"go.yaml.in/yaml/v3"
)

// ErrAPIDisabled means that a request reached a K3s server that runs no API server.
var ErrAPIDisabled = errors.New("K3s sends its requests to a server without an API server")

// NodeLease returns the renewTime of the Lease of this host's Node. It asks as the kubelet does: at
// the address in its kubeconfig, and with its certificate. So it fails if the kubelet's requests do.
func (c Client) NodeLease(ctx context.Context) (renewed string, err error) {
	dir := filepath.Join(c.K3s, "agent")
	server, err := serverOf(filepath.Join(dir, "kubelet.kubeconfig"))
	if err != nil {
		return "", err
	}
	own, err := tls.LoadX509KeyPair(filepath.Join(dir, "client-kubelet.crt"), filepath.Join(dir, "client-kubelet.key"))
	if err != nil {
		return "", fmt.Errorf("read the kubelet's certificate: %w", err)
	}
	ca, err := os.ReadFile(filepath.Join(dir, "server-ca.crt"))
	if err != nil {
		return "", err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	client := newHTTPClient(&tls.Config{RootCAs: roots, Certificates: []tls.Certificate{own}})

	node := strings.TrimPrefix(own.Leaf.Subject.CommonName, "system:node:")
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, server+"/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases/"+url.PathEscape(node), nil)
	if err != nil {
		return "", err
	}
	answer, err := client.Do(r)
	if failed, is := errors.AsType[*url.Error](err); is {
		return "", failed.Err // the URL is long and tells nothing
	} else if err != nil {
		return "", err
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(io.LimitReader(answer.Body, 64<<10))
	switch {
	case err != nil:
		return "", err
	case answer.StatusCode == http.StatusServiceUnavailable && bytes.Contains(body, []byte("apiserver disabled")): // K3s's pkg/util/apierrors.go
		return "", ErrAPIDisabled
	case answer.StatusCode != http.StatusOK:
		return "", fmt.Errorf("the request for its Lease gets %s", answer.Status)
	}
	renewed, byKubelet, err := ParseNodeLease(body)
	if err == nil && !byKubelet {
		return "", errors.New("it has not renewed its Node's Lease, so Suffrage does that meanwhile")
	}
	return renewed, err
}

// RenewedAnnotation is on a Node's Lease. It has the renewTime that Suffrage wrote last.
const RenewedAnnotation = "suffrage.io/renewed"

// ParseNodeLease returns the renewTime in the JSON of a Node's Lease, and whether the kubelet wrote it.
func ParseNodeLease(text []byte) (renewed string, byKubelet bool, err error) {
	var lease struct {
		Metadata struct{ Annotations map[string]string }
		Spec     struct{ RenewTime string }
	}
	err = json.Unmarshal(text, &lease)
	own, marked := lease.Metadata.Annotations[RenewedAnnotation]
	return lease.Spec.RenewTime, !marked || own != lease.Spec.RenewTime, err
}

// serverOf returns the address in a kubeconfig that K3s wrote.
func serverOf(kubeconfig string) (string, error) {
	text, err := os.ReadFile(kubeconfig)
	if err != nil {
		return "", err
	}
	var file struct {
		Clusters []struct{ Cluster struct{ Server string } }
	}
	if yaml.Unmarshal(text, &file) != nil || len(file.Clusters) == 0 {
		return "", fmt.Errorf("%s names no server", kubeconfig)
	}
	return file.Clusters[0].Cluster.Server, nil
}
