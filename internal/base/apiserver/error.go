package apiserver

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	core "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"suffrage/internal/base/advice"
)

// Error is a call that failed.
type Error struct {
	Server    string // its address
	Operation string // such as: read Lease suffrage/fleet-regrade
	Err       error
	// Help is what would help, where that is known.
	Help string
}

func (e *Error) Error() string {
	text := fmt.Sprintf("%s at %s: %v", e.Operation, e.Server, e.Err)
	if e.Help != "" {
		text += ": " + e.Help
	}
	return text
}

func (e *Error) Unwrap() error { return e.Err }

// Away reports whether an error of a call is that nobody answered it, or a server that
// cannot serve now. One that says no is there.
func Away(err error) bool {
	e := (*Error)(nil)
	if !errors.As(err, &e) || errors.Is(e.Err, context.Canceled) {
		return false
	}
	if said := apierrors.APIStatus(nil); errors.As(e.Err, &said) {
		return said.Status().Code >= http.StatusInternalServerError
	}
	return errors.As(e.Err, new(*url.Error)) || errors.Is(e.Err, context.DeadlineExceeded)
}

// Unusable is Away, or a rejected token. Each host has its own, so another one may fare better.
func Unusable(err error) bool { return Away(err) || apierrors.IsUnauthorized(err) }

// Failed says what was done when err came. help is used where the error itself
// does not say what would.
func (c *Client) Failed(operation string, err error, help string) error {
	switch {
	case apierrors.HasStatusCause(err, core.NamespaceTerminatingCause):
		help = fmt.Sprintf("wait until '%s' no longer lists that namespace", advice.Run("kubectl get namespaces"))
	case apierrors.IsForbidden(err), apierrors.IsInvalid(err) && strings.Contains(err.Error(), "ValidatingAdmissionPolicy"):
		// The message of the server names user, verb, resource and namespace.
		help = fmt.Sprintf("Suffrage's permissions in Kubernetes are missing, or older than this version. To renew them, run '%s', with K3s '%s' on a server, or '%s' if you set up the fleet by hand",
			advice.Run("kubectl apply -k deploy/kubernetes"), advice.Sudo("suffrage init").There(), advice.Run("kubectl apply -k deploy/kubernetes-k3s"))
	case apierrors.IsUnauthorized(err):
		help = "the token or certificate of the kubeconfig is not one of this cluster, or ran out"
	case errors.Is(err, context.DeadlineExceeded):
		help = "it did not answer in time: look whether it runs, and reaches its etcd"
	}
	return &Error{Server: c.host, Operation: operation, Err: err, Help: help}
}
