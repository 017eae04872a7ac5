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

// In these annotations K3s and the kubelet list a Node's internal addresses. K3s's cloud controller copies them into the
// Node's status.
const k3sNodeIP, kubeletNodeIP = "k3s.io/internal-ip", "alpha.kubernetes.io/provided-node-ip"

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
	path := nodePath(name)
	if err := get(ctx, cfg, path, "", &node); err != nil {
		return ignoreNotFound(err)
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
	for _, key := range []string{k3sNodeIP, kubeletNodeIP} {
		if value, ok := node.Metadata.Annotations[key]; ok {
			addresses := strings.Split(value, ",")
			for i, a := range addresses {
				addresses[i] = correct(a)
			}
			node.Metadata.Annotations[key] = strings.Join(addresses, ",")
		}
	}
	if !changed {
		return nil
	}
	return mergePatch(ctx, cfg, path+"/status", &struct{}{}, node) // the status of a Node includes its metadata
}

func nodePath(name string) string { return "/api/v1/nodes/" + name }

func ignoreNotFound(err error) error {
	if apierrors.IsNotFound(err) {
		return nil
	}
	return err
}

// mergePatch changes an object, and reads the result into changed.
func mergePatch(ctx context.Context, cfg *rest.Config, path string, changed, patch any) error {
	text, err := json.Marshal(patch)
	if err != nil {
		return err
	}
	c, err := raw(cfg)
	if err != nil {
		return err
	}
	defer c.Close()
	request := c.Verb("PATCH").AbsPath(path).SetHeader("Accept", "application/json").SetHeader("Content-Type", string(types.MergePatchType))
	body, err := Body(request.Body(text).Do(ctx))
	if err != nil {
		return c.Failed("write "+path, err, "")
	}
	return json.Unmarshal(body, changed)
}
