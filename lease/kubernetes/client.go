package kubernetes

import (
	"fmt"

	coordination "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/apiserver"
	"suffrage/lease"
)

// New returns a Store that uses the API server in cfg. It connects at the first call. Close it after
// use.
func New(cfg *rest.Config, namespace string) (*Store, error) {
	settings := apiserver.DefaultConfig()
	settings.Namespace = namespace
	if err := settings.Validate(); err != nil {
		return nil, fmt.Errorf("lease: %w", err)
	}
	scheme := runtime.NewScheme()
	if err := coordination.AddToScheme(scheme); err != nil {
		return nil, fmt.Errorf("lease: %w", err)
	}
	c, err := apiserver.New(cfg, coordination.SchemeGroupVersion, scheme)
	if err != nil {
		return nil, fmt.Errorf("lease: %w", err)
	}
	return &Store{api: c, namespace: namespace}, nil
}

// Close closes the connections.
func (s *Store) Close() { s.api.Close() }

// wrapError adds the operation and the Lease's name to an error, and advice if there is any.
func (s *Store) wrapError(op string, err error) error {
	help := ""
	switch {
	case apierrors.IsNotFound(err):
		help = fmt.Sprintf("create it with '%s'", advice.Run("kubectl create namespace %s", s.namespace))
	case apierrors.IsInvalid(err):
		help = "all annotations of an object may have 256 KiB together, of which the record takes up to 95: remove what others put there"
	}
	return s.api.Failed(fmt.Sprintf("lease: %s Lease %s/%s", op, s.namespace, lease.Name), err, help)
}
