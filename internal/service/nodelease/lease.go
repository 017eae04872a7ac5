package nodelease

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"

	"suffrage/internal/base/apiserver"
	"suffrage/internal/base/ready"
)

// apiLease is the Lease in Kubernetes.
type apiLease struct {
	*apiserver.Client
	node string
}

// Open reaches the Lease at any API server of the fleet. It uses the certificate of the kubelet in K3s's
// data directory. So Suffrage needs no permission of its own, and a host can renew only its own Lease.
func Open(servers apiserver.Config, k3sDataDir string) (Lease, error) {
	file := filepath.Join(k3sDataDir, "agent", "client-kubelet")
	cert, certErr := os.ReadFile(file + ".crt")
	key, keyErr := os.ReadFile(file + ".key")
	pair, pairErr := tls.X509KeyPair(cert, key)
	if err := errors.Join(certErr, keyErr, pairErr); err != nil {
		return nil, fmt.Errorf("read the kubelet's certificate: %w", err)
	}
	cfg, err := servers.ServerAs(cert, key)
	if err != nil {
		return nil, err
	}
	return connect(cfg, strings.TrimPrefix(pair.Leaf.Subject.CommonName, "system:node:"))
}

func connect(cfg *rest.Config, node string) (Lease, error) {
	scheme := runtime.NewScheme()
	meta.AddToGroupVersion(scheme, schema.GroupVersion{Version: "v1"})
	client, err := apiserver.New(cfg, schema.GroupVersion{Group: "coordination.k8s.io", Version: "v1"}, scheme)
	if err != nil {
		return nil, err
	}
	return apiLease{client, node}, nil
}

func (l apiLease) request(verb string) *rest.Request {
	return l.Verb(verb).Namespace(core.NamespaceNodeLease).Resource("leases").Name(l.node)
}

// Read is Lease's.
func (l apiLease) Read(ctx context.Context) (renewed string, byKubelet bool, err error) {
	text, err := apiserver.Body(l.request("GET").Do(ctx))
	if err != nil {
		return "", false, fmt.Errorf("read the Lease of Node %s: %w", l.node, err)
	}
	return ready.ParseNodeLease(text)
}

// Renew is Lease's. It marks the renewal, so that nobody takes it for a sign of the kubelet.
func (l apiLease) Renew(ctx context.Context) error {
	now := time.Now().UTC().Format(meta.RFC3339Micro)
	patch, err := json.Marshal(map[string]any{
		"metadata": map[string]any{"annotations": map[string]string{ready.RenewedAnnotation: now}},
		"spec":     map[string]string{"renewTime": now},
	})
	if err == nil {
		err = l.request("PATCH").SetHeader("Content-Type", string(types.MergePatchType)).Body(patch).Do(ctx).Error()
	}
	if err != nil {
		return fmt.Errorf("renew the Lease of Node %s: %w", l.node, err)
	}
	return nil
}
