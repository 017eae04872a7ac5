package kube

import (
	"context"
	"slices"

	"golang.org/x/sync/errgroup"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

// markPolicyName is that of the admission policy, and of its binding, in deploy/kubernetes-k3s/marks.yaml.
const markPolicyName = "suffrage-marks"

// markPolicyPart is that policy or its binding. Only the binding has actions.
type markPolicyPart struct {
	Spec struct {
		ValidationActions []string `json:"validationActions"`
	} `json:"spec"`
}

// AreMarksProtected reports whether Kubernetes denies the hosts a change of the marks on Nodes.
func (n *Nodes) AreMarksProtected(ctx context.Context) (bool, error) {
	var policies, bindings []markPolicyPart
	var reads errgroup.Group
	reads.Go(func() (err error) {
		policies, err = n.listMarkPolicyParts(ctx, "ValidatingAdmissionPolicies")
		return err
	})
	reads.Go(func() (err error) {
		bindings, err = n.listMarkPolicyParts(ctx, "ValidatingAdmissionPolicyBindings")
		return err
	})
	err := reads.Wait()
	return len(policies) > 0 && len(bindings) > 0 && slices.Contains(bindings[0].Spec.ValidationActions, "Deny"), err
}

// listMarkPolicyParts finds none without the permission, because that is installed together with the policy.
func (n *Nodes) listMarkPolicyParts(ctx context.Context, kind string) ([]markPolicyPart, error) {
	q := listQuery{api: "/apis/admissionregistration.k8s.io/v1", kind: kind, accept: fullObjects, size: pageSize,
		fields: "metadata.name=" + markPolicyName}
	page, err := readPage[markPolicyPart](ctx, n, q, "")
	switch {
	case apierrors.IsForbidden(err), apierrors.IsNotFound(err):
		return nil, nil
	case err != nil:
		return nil, n.api.Failed("kube: read "+kind, err, "")
	}
	return page.Items, nil
}
