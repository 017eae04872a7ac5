package apiserver

import (
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"strconv"
	"time"

	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"suffrage/fitness"
	"suffrage/internal/base/config"
)

// Config is how the API server is reached.
type Config struct {
	// Namespace is the one that the Lease is in. It has to exist, and to be the
	// same on every host: two namespaces are two Leases.
	Namespace string `yaml:"namespace"`
	// Kubeconfig is a file as kubectl reads it; its current context is used.
	// Empty: the service account of the pod that this runs in.
	Kubeconfig string `yaml:"kubeconfig"`
	// NoDrain leaves the pods on a host that goes into maintenance.
	NoDrain bool `yaml:"no_drain"`
	// DeleteEmptyDirData evicts pods from such a host although they lose the data in emptyDir
	// volumes. Otherwise they keep the host up, as they do with kubectl drain.
	DeleteEmptyDirData bool `yaml:"delete_emptydir_data"`
	// DrainWaitFor is a label selector. A drain first waits until the pods that match have finished.
	DrainWaitFor string `yaml:"drain_wait_for"`
	// DrainTimeout is how long a drain may take.
	DrainTimeout fitness.Duration `yaml:"drain_timeout"`
	// Servers are the addresses of all hosts that may have an API server. Nil: only the one
	// that the kubeconfig names is asked.
	Servers func() []string `yaml:"-"`
	// Local is this host's address among Servers, or "". A client that has had to use another server returns to it.
	Local string `yaml:"-"`
	// Ready is a result of FindReady. Reads try that server first, which saves the search for one.
	Ready string `yaml:"-"`
}

// DefaultConfig is the namespace of deploy/kubernetes.
func DefaultConfig() Config {
	return Config{Namespace: "suffrage", DrainTimeout: fitness.Duration(5 * time.Minute)}
}

// Validate gives every problem with its key.
func (c Config) Validate() error {
	var errs []error
	if why := validation.IsDNS1123Label(c.Namespace); why != nil {
		errs = append(errs, config.Problem{Key: "namespace", Found: strconv.Quote(fmt.Sprintf("%.80s", c.Namespace)), Allowed: "the name of a namespace: " + why[0]})
	}
	if c.Kubeconfig != "" && !filepath.IsAbs(c.Kubeconfig) {
		errs = append(errs, config.Problem{Key: "kubeconfig", Found: strconv.Quote(c.Kubeconfig), Allowed: "an absolute path"})
	}
	if _, err := labels.Parse(c.DrainWaitFor); err != nil {
		errs = append(errs, config.Problem{Key: "drain_wait_for", Found: strconv.Quote(fmt.Sprintf("%.80s", c.DrainWaitFor)), Allowed: "a label selector, such as app=ci-job"})
	}
	if t := c.DrainTimeout.Std(); t < time.Second || t > 24*time.Hour {
		errs = append(errs, config.Problem{Key: "drain_timeout", Found: c.DrainTimeout.String(), Allowed: "1s to 24h"})
	}
	return errors.Join(errs...)
}

// Server is the one that the settings name.
func (c Config) Server() (*rest.Config, error) {
	if c.Kubeconfig == "" {
		cfg, err := rest.InClusterConfig()
		if err != nil {
			return nil, fmt.Errorf("apiserver: kubernetes.kubeconfig is empty, and this is no pod with a service account: %w", err)
		}
		return cfg, nil
	}
	cfg, err := clientcmd.NewNonInteractiveDeferredLoadingClientConfig(
		&clientcmd.ClientConfigLoadingRules{ExplicitPath: c.Kubeconfig}, &clientcmd.ConfigOverrides{}).ClientConfig()
	if err != nil {
		return nil, fmt.Errorf("apiserver: kubeconfig %s: %w", c.Kubeconfig, err)
	}
	if c.Servers != nil {
		cfg.Wrap(func(rt http.RoundTripper) http.RoundTripper {
			return &turns{RoundTripper: rt, servers: c.Servers, hint: c.Ready, local: c.Local}
		})
	}
	if cfg.BearerToken != "" {
		cfg.Wrap(func(rt http.RoundTripper) http.RoundTripper { return &renewing{RoundTripper: rt, file: c.Kubeconfig} })
	}
	return cfg, nil
}

// ServerAs is Server with a client certificate in place of the kubeconfig's user. Both arguments are PEM.
func (c Config) ServerAs(cert, key []byte) (*rest.Config, error) {
	own, err := c.Server()
	if err != nil {
		return nil, err
	}
	cfg := rest.AnonymousClientConfig(own)
	cfg.CertData, cfg.KeyData = cert, key
	if c.Servers != nil {
		cfg.Wrap(func(rt http.RoundTripper) http.RoundTripper { return &turns{RoundTripper: rt, servers: c.Servers} })
	}
	return cfg, nil
}
