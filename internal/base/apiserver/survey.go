package apiserver

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"

	"suffrage/internal/base/text"
)

// get reads one object into a struct that has the fields of interest.
func get(ctx context.Context, cfg *rest.Config, path, accept string, into any) error {
	c, err := raw(cfg)
	if err != nil {
		return err
	}
	defer c.Close()
	body, err := Body(c.Verb("GET").AbsPath(path).SetHeader("Accept", "application/json"+accept).Do(ctx))
	if err != nil {
		return c.Failed("read "+path, err, "")
	}
	return json.Unmarshal(body, into)
}

// Version returns the release of the API server, such as v1.36.3+k3s1.
func Version(ctx context.Context, cfg *rest.Config) (string, error) {
	var v struct{ GitVersion string }
	err := get(ctx, cfg, "/version", "", &v)
	return v.GitVersion, err
}

// Addresses returns those of all API servers that run.
func Addresses(ctx context.Context, cfg *rest.Config) (all []string, err error) {
	var slice struct {
		Endpoints []struct{ Addresses []string }
	}
	err = get(ctx, cfg, "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/kubernetes", "", &slice)
	for _, e := range slice.Endpoints {
		all = append(all, e.Addresses...)
	}
	return all, err
}

// HasFleet reports whether a fleet's CA has access to the cluster, and has given a host its token.
func HasFleet(ctx context.Context, admin *rest.Config, namespace string) (bool, error) {
	var secrets struct {
		Items []struct{ Metadata struct{ Name string } }
	}
	path := "/api/v1/namespaces/" + namespace
	err := get(ctx, admin, path+"/serviceaccounts/"+authorityAccount, "", new(struct{}))
	if apierrors.IsNotFound(err) { // leave deletes it at once, and the Secrets go later
		return false, nil
	} else if err == nil {
		err = get(ctx, admin, path+"/secrets", onlyMetadata, &secrets)
	}
	for _, s := range secrets.Items {
		if strings.HasPrefix(s.Metadata.Name, secretOf("")) {
			return true, nil
		}
	}
	return false, err
}

// ErrUnreadable means that the API server answers, but cannot read its Secrets.
var ErrUnreadable = errors.New("K3s cannot read its Secrets")

// ReadSecrets has the API server decrypt its first Secrets. Their values stay there.
func ReadSecrets(ctx context.Context, admin *rest.Config) error {
	c, err := raw(admin)
	if err != nil {
		return err
	}
	defer c.Close()
	list := c.Verb("GET").AbsPath("/api/v1/secrets").Param("limit", "20").SetHeader("Accept", "application/json"+onlyMetadata)
	_, err = Body(list.Do(ctx))
	if said, is := errors.AsType[*apierrors.StatusError](err); is && said.Status().Code == http.StatusInternalServerError {
		return fmt.Errorf("%w: %s", ErrUnreadable, text.Clip(text.Line(said.Error()), 200))
	}
	if err != nil {
		return c.Failed("list Secrets", err, "")
	}
	return nil
}

// onlyMetadata ends the media type of a list whose objects have only their metadata.
const onlyMetadata = ";as=PartialObjectMetadataList;g=meta.k8s.io;v=v1"

// addressedNode is the part of a Node that has its addresses.
type addressedNode struct {
	Status struct {
		Addresses []struct{ Type, Address string }
	}
}

// internalIP returns the first internal address, or "".
func (n addressedNode) internalIP() string {
	for _, a := range n.Status.Addresses {
		if a.Type == "InternalIP" {
			return a.Address
		}
	}
	return ""
}

// listNodes returns the Nodes that a selector matches. kind is labelSelector or fieldSelector.
func listNodes(ctx context.Context, c *Client, kind, selector string) ([]addressedNode, error) {
	body, err := Body(c.Verb("GET").AbsPath("/api/v1/nodes").Param(kind, selector).SetHeader("Accept", "application/json").Do(ctx))
	if err != nil {
		return nil, c.Failed("list Nodes", err, "")
	}
	var nodes struct{ Items []addressedNode }
	err = json.Unmarshal(body, &nodes)
	return nodes.Items, err
}

// NodeIP returns the first internal address of a Node, or "". It asks for a list, because a host may not get a Node.
func NodeIP(ctx context.Context, cfg *rest.Config, name string) (string, error) {
	c, err := raw(cfg)
	if err != nil {
		return "", err
	}
	defer c.Close()
	nodes, err := listNodes(ctx, c, "fieldSelector", "metadata.name="+name)
	if err != nil || len(nodes) == 0 {
		return "", err
	}
	return nodes[0].internalIP(), nil
}

// ServerIPs returns the first internal address of each Node that runs etcd or an API server, also if it is down.
// A kubelet cannot give its own Node these roles.
func ServerIPs(ctx context.Context, cfg *rest.Config) (all []string, err error) {
	c, err := raw(cfg)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	for _, role := range []string{"etcd", "control-plane"} { // a selector has no "or"
		nodes, err := listNodes(ctx, c, "labelSelector", "node-role.kubernetes.io/"+role)
		if err != nil {
			return nil, err
		}
		for _, node := range nodes {
			if ip := node.internalIP(); ip != "" && !slices.Contains(all, ip) {
				all = append(all, ip)
			}
		}
	}
	return all, nil
}

// ForgetEmbeddedEtcd takes K3s's etcd off all Nodes, and off the records of its snapshots. Without that etcd
// nobody removes its finalizers, so none of them could be deleted.
func ForgetEmbeddedEtcd(ctx context.Context, cfg *rest.Config) error {
	const ofNodes, ofSnapshots = "wrangler.cattle.io/managed-etcd-controller", "wrangler.cattle.io/managed-etcd-snapshots-controller"
	// The status of a Node includes its metadata.
	err := patchFinalized(ctx, cfg, "/api/v1/nodes", "status", ofNodes, types.StrategicMergePatchType,
		`{"metadata": {"$deleteFromPrimitiveList/finalizers": ["`+ofNodes+`"], "labels": {"node-role.kubernetes.io/etcd": null},
		"annotations": {"etcd.k3s.cattle.io/node-name": null, "etcd.k3s.cattle.io/node-address": null}},
		"status": {"conditions": [{"type": "EtcdIsVoter", "$patch": "delete"}]}}`)
	if err != nil {
		return err
	}
	return patchFinalized(ctx, cfg, "/apis/k3s.cattle.io/v1/etcdsnapshotfiles", "", ofSnapshots, types.MergePatchType, `{"metadata": {"finalizers": null}}`)
}

// patchFinalized patches those objects of a collection that have the finalizer.
func patchFinalized(ctx context.Context, cfg *rest.Config, path, subresource, finalizer string, kind types.PatchType, patch string) error {
	var list struct {
		Items []struct {
			Metadata struct {
				Name       string
				Finalizers []string
			}
		}
	}
	if err := get(ctx, cfg, path, ";as=PartialObjectMetadataList;g=meta.k8s.io;v=v1", &list); err != nil {
		return err
	}
	c, err := raw(cfg)
	if err != nil {
		return err
	}
	defer c.Close()
	for _, o := range list.Items {
		if !slices.Contains(o.Metadata.Finalizers, finalizer) {
			continue
		}
		err := c.Verb("PATCH").AbsPath(path, o.Metadata.Name, subresource).SetHeader("Content-Type", string(kind)).Body([]byte(patch)).Do(ctx).Error()
		if err != nil {
			return c.Failed("write "+path+"/"+o.Metadata.Name, err, "")
		}
	}
	return nil
}

// SystemSecret returns the values of a Secret in kube-system.
func SystemSecret(ctx context.Context, cfg *rest.Config, name string) (map[string][]byte, error) {
	var secret struct{ Data map[string][]byte }
	err := get(ctx, cfg, "/api/v1/namespaces/kube-system/secrets/"+url.PathEscape(name), "", &secret)
	return secret.Data, err
}

// SystemConfigMap returns the values of a ConfigMap in kube-system, also the binary ones.
func SystemConfigMap(ctx context.Context, cfg *rest.Config, name string) (map[string][]byte, error) {
	var configMap struct {
		Data       map[string]string
		BinaryData map[string][]byte
	}
	if err := get(ctx, cfg, "/api/v1/namespaces/kube-system/configmaps/"+url.PathEscape(name), "", &configMap); err != nil {
		return nil, err
	}
	values := map[string][]byte{}
	maps.Copy(values, configMap.BinaryData)
	for key, value := range configMap.Data {
		values[key] = []byte(value)
	}
	return values, nil
}
