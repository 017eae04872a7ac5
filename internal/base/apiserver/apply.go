package apiserver

import (
	"context"
	"encoding/json"
	"fmt"

	"golang.org/x/sync/errgroup"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/rest"

	"suffrage/internal/base/rtt"
)

// plurals are the kinds that Apply knows, as they stand in an address.
var plurals = map[string]string{
	"Namespace": "namespaces", "ServiceAccount": "serviceaccounts",
	"Role": "roles", "RoleBinding": "rolebindings", "ClusterRole": "clusterroles", "ClusterRoleBinding": "clusterrolebindings",
	"ValidatingAdmissionPolicy": "validatingadmissionpolicies", "ValidatingAdmissionPolicyBinding": "validatingadmissionpolicybindings",
	"FlowSchema": "flowschemas", "Secret": "secrets",
}

// raw is a client for objects as text.
func raw(cfg *rest.Config) (*Client, error) {
	core, scheme := schema.GroupVersion{Version: "v1"}, runtime.NewScheme()
	meta.AddToGroupVersion(scheme, core) // for the Status of a failed call
	return New(cfg, core, scheme)
}

// waveOf orders objects for Apply. A namespace comes before what is in it. A binding comes after
// what it binds, so that no account gets a permission before the policy that limits it.
func waveOf(o map[string]any) int {
	switch o["kind"] {
	case "Namespace":
		return 0
	case "ValidatingAdmissionPolicyBinding":
		return 2
	case "RoleBinding", "ClusterRoleBinding":
		return 3
	}
	return 1
}

const (
	waves = 4
	// maxWrites is how many objects are written side by side. Each write takes several round
	// trips between the voters.
	maxWrites = 16
)

// Apply makes objects, or changes those that are there: the server merges them by its server-side
// apply, so that what others have set beside these fields stays.
func Apply(ctx context.Context, cfg *rest.Config, objects []map[string]any) error {
	c, err := raw(cfg)
	if err != nil {
		return err
	}
	defer c.Close()
	for wave := range waves {
		if err := eachOfWave(objects, wave, func(o map[string]any) error { return c.applyObject(ctx, o) }); err != nil {
			return err
		}
	}
	return nil
}

// eachOfWave calls do for the objects of one wave, side by side.
func eachOfWave(objects []map[string]any, wave int, do func(map[string]any) error) error {
	var all errgroup.Group
	all.SetLimit(maxWrites)
	for _, o := range objects {
		if waveOf(o) == wave {
			all.Go(func() error { return do(o) })
		}
	}
	return all.Wait()
}

func (c *Client) applyObject(ctx context.Context, o map[string]any) error {
	path, name, err := pathOf(o)
	if err != nil {
		return err
	}
	text, err := json.Marshal(o) // JSON is YAML
	if err != nil {
		return err
	}
	err = c.Verb("PATCH").AbsPath(path...).Param("fieldManager", "suffrage").Param("force", "true").
		SetHeader("Content-Type", "application/apply-patch+yaml").Body(text).Do(ctx).Error()
	if err != nil {
		return c.Failed("write "+name, err, "")
	}
	rtt.Progress(ctx)
	return nil
}

// Delete deletes objects, the last wave first. One that is not there, or a namespace that is being
// deleted, is no error.
func Delete(ctx context.Context, cfg *rest.Config, objects []map[string]any) error {
	c, err := raw(cfg)
	if err != nil {
		return err
	}
	defer c.Close()
	for wave := waves - 1; wave >= 0; wave-- {
		if err := eachOfWave(objects, wave, func(o map[string]any) error { return c.deleteObject(ctx, o) }); err != nil {
			return err
		}
	}
	return nil
}

func (c *Client) deleteObject(ctx context.Context, o map[string]any) error {
	path, name, err := pathOf(o)
	if err != nil {
		return err
	}
	if err := c.Verb("DELETE").AbsPath(path...).Do(ctx).Error(); err != nil && !apierrors.IsNotFound(err) && !apierrors.IsConflict(err) {
		return c.Failed("delete "+name, err, "")
	}
	return nil
}

// pathOf is the address of an object, and its name for people.
func pathOf(o map[string]any) (path []string, name string, err error) {
	version, _ := o["apiVersion"].(string)
	kind, _ := o["kind"].(string)
	metadata, _ := o["metadata"].(map[string]any)
	name, _ = metadata["name"].(string)
	plural := plurals[kind]
	group, err := schema.ParseGroupVersion(version)
	if err != nil || plural == "" || name == "" {
		return nil, "", fmt.Errorf("apiserver: %s %q of %q is no object that is known here", kind, name, version)
	}
	path = []string{"/apis", group.Group, group.Version}
	if group.Group == "" {
		path = []string{"/api", group.Version}
	}
	if space, _ := metadata["namespace"].(string); space != "" {
		path = append(path, "namespaces", space)
	}
	return append(path, plural, name), kind + " " + name, nil
}
