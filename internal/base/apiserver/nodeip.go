package apiserver

import (
	"context"
	"encoding/json"
	"net/netip"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
)

// nodeIPAnnotations are where K3s and the kubelet list a Node's internal addresses. K3s's cloud controller copies
// them into the Node's status.
var nodeIPAnnotations = []string{"k3s.io/internal-ip", "alpha.kubernetes.io/provided-node-ip"}

// CorrectNodeIP replaces those internal addresses of a Node that are outdated, and of the same IP version as the new
// one. A missing Node is no error.
//
// K3s exits if its network policy controller finds no interface with the Node's address. The kubelet leaves that address
// to the cloud controller, which corrects it once a minute, and only while a server stays up.
func CorrectNodeIP(ctx context.Context, cfg *rest.Config, name string, to netip.Addr, isOutdated func(netip.Addr) bool) error {
	var node struct {
		Metadata struct {
			ResourceVersion string            `json:"resourceVersion"`
			Annotations     map[string]string `json:"annotations,omitempty"`
		} `json:"metadata"`
		Status struct {
			Addresses []struct {
				Type    string `json:"type"`
				Address string `json:"address"`
			} `json:"addresses"`
		} `json:"status"`
	}
	path := "/api/v1/nodes/" + name
	if err := get(ctx, cfg, path, "", &node); apierrors.IsNotFound(err) {
		return nil
	} else if err != nil {
		return err
	}
	changed := false
	correct := func(address string) string {
		if a, err := netip.ParseAddr(address); err != nil || a == to || a.Is4() != to.Is4() || !isOutdated(a) {
			return address
		}
		changed = true
		return to.String()
	}
	for i, a := range node.Status.Addresses {
		if a.Type == "InternalIP" {
			node.Status.Addresses[i].Address = correct(a.Address)
		}
	}
	for _, key := range nodeIPAnnotations {
		if value, ok := node.Metadata.Annotations[key]; ok {
			addresses := strings.Split(value, ",")
			for i, a := range addresses {
				addresses[i] = correct(a)
			}
			node.Metadata.Annotations[key] = strings.Join(addresses, ",")
		}
	}
	patch, err := json.Marshal(node)
	if err != nil || !changed {
		return err
	}
	c, err := raw(cfg)
	if err != nil {
		return err
	}
	defer c.Close()
	// The status of a Node includes its metadata.
	err = c.Verb("PATCH").AbsPath(path, "status").SetHeader("Content-Type", string(types.MergePatchType)).Body(patch).Do(ctx).Error()
	if err != nil {
		return c.Failed("write "+path, err, "")
	}
	return nil
}
