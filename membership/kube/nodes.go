// Package kube connects Suffrage to the Nodes of Kubernetes. A host's Node has the host's name. The
// package reads the owner's marks from annotations, drains Nodes, and asks K3s to remove members. It
// also publishes the controller's reports as annotations and Events.
//
// Except for Cache, it uses the API server's quorum reads. The reports are for people, and nothing waits for them: see
// Writer.
//
// Reports on Nodes are annotations. Conditions would need permission to write the Node's whole status, and monitors take one
// that is True for a fault.
package kube

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	core "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/rest"

	"suffrage/internal/base/apiserver"
	"suffrage/membership"
)

const (
	pageSize  = 50   // objects in one answer
	maxListed = 2000 // objects in one list; etcd keeps as many marks
	maxSigns  = 20   // signs of other controllers; one is enough for a refusal
	// metadataOnly asks for a list without specs and states.
	metadataOnly = "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1"
	// fullNodePageSize is smaller, because a full Node takes 20 kB and its metadata only 3 kB. Most of that
	// is its list of up to 50 images.
	fullNodePageSize = 20
	// fullObjects asks for a list with specs and states.
	fullObjects = "application/json"
)

// Nodes is a client for the Nodes of one cluster, and for their pods and Events.
type Nodes struct{ api, events *apiserver.Client }

// New returns a client for the API server in cfg. Close it after use.
func New(cfg *rest.Config) (*Nodes, error) {
	scheme := runtime.NewScheme()
	meta.AddToGroupVersion(scheme, core.SchemeGroupVersion)
	scheme.AddKnownTypes(core.SchemeGroupVersion, &core.Node{}) // for the events of a watch
	api, err := apiserver.New(cfg, core.SchemeGroupVersion, scheme)
	if err != nil {
		return nil, fmt.Errorf("kube: %w", err)
	}
	events, err := apiserver.New(cfg, schema.GroupVersion{Group: "events.k8s.io", Version: "v1"}, scheme)
	if err != nil {
		return nil, fmt.Errorf("kube: %w", err)
	}
	return &Nodes{api, events}, nil
}

// Close closes the connections.
func (n *Nodes) Close() {
	n.api.Close()
	n.events.Close()
}

// Look has the facts that Suffrage reads from Nodes. The maps are by the Node's name.
type Look struct {
	// Marks are the owner's marks, for the Nodes that have any.
	Marks map[string]membership.Mark
	// States are the conditions of all Nodes.
	States map[string]membership.Node
	// Foreign are the signs of other controllers of membership.
	Foreign []membership.Foreign
}

// Look reads all Nodes.
func (n *Nodes) Look(ctx context.Context) (l Look, err error) {
	nodes, err := listAll[statusNode](ctx, n, fullNodes)
	if err != nil {
		return l, err
	}
	return lookAt(nodes), nil
}

// fullNodes lists all Nodes with their specs and states.
var fullNodes = listQuery{kind: "Nodes", accept: fullObjects, size: fullNodePageSize}

// lookAt is Look for Nodes that have been read.
func lookAt(nodes []statusNode) (l Look) {
	l.Marks, l.States = map[string]membership.Mark{}, make(map[string]membership.Node, len(nodes))
	for _, node := range nodes {
		if m := parseMark(node.PartialObjectMetadata); m != (membership.Mark{}) {
			l.Marks[node.Name] = m
		}
		l.States[node.Name] = node.toState()
		if len(l.Foreign) < maxSigns {
			l.Foreign = append(l.Foreign, findForeignControllers(node.PartialObjectMetadata)...)
		}
	}
	return l
}

// listMetadata lists all Nodes without their specs and states.
func (n *Nodes) listMetadata(ctx context.Context) ([]meta.PartialObjectMetadata, error) {
	return listAll[meta.PartialObjectMetadata](ctx, n, listQuery{kind: "Nodes", accept: metadataOnly, size: pageSize})
}

// listQuery selects the objects of a list, how much of each is sent, and how many come in one page.
type listQuery struct {
	api          string // the path of its API group; empty for the core group
	kind, accept string
	size         int
	fields       string // a field selector; empty for all objects
	labels       string // a label selector
}

// listAll reads all pages of a list.
func listAll[T any](ctx context.Context, n *Nodes, q listQuery) ([]T, error) {
	all, _, err := listVersioned[T](ctx, n, q)
	return all, err
}

// listVersioned is listAll with the list's resourceVersion. If a compaction of etcd makes the next page expire, it starts
// again, but only once.
func listVersioned[T any](ctx context.Context, n *Nodes, q listQuery) (all []T, version string, err error) {
	restarted := false
	for next := ""; ; {
		page, err := readPage[T](ctx, n, q, next)
		if next != "" && !restarted && apierrors.IsResourceExpired(err) {
			restarted, next, all = true, "", nil
			continue
		}
		if err != nil {
			return nil, "", n.api.Failed("kube: read "+q.kind, err, "")
		}
		all = append(all, page.Items...)
		if next = page.Continue; next == "" {
			return all, page.ResourceVersion, nil
		}
		if len(all) > maxListed {
			return nil, "", n.api.Failed("kube: read "+q.kind, fmt.Errorf("there are more than %d", maxListed), "")
		}
	}
}

// listPage is one page of a list. Only the fields of T are decoded.
type listPage[T any] struct {
	meta.ListMeta `json:"metadata"`
	Items         []T `json:"items"`
}

// readPage reads one page of a list. next is the previous page's continue token, or "" for the first
// page.
func readPage[T any](ctx context.Context, n *Nodes, q listQuery, next string) (l listPage[T], err error) {
	req := n.api.Verb("GET").Resource(strings.ToLower(q.kind)).SetHeader("Accept", q.accept).Param("limit", fmt.Sprint(q.size))
	if q.api != "" {
		req.AbsPath(q.api)
	}
	if next != "" {
		req.Param("continue", next)
	}
	if q.fields != "" {
		req.Param("fieldSelector", q.fields)
	}
	if q.labels != "" {
		req.Param("labelSelector", q.labels)
	}
	text, err := apiserver.Body(req.Do(ctx))
	if err != nil {
		return l, err
	}
	err = json.Unmarshal(text, &l)
	return l, err
}

// readMetadata reads one Node without its spec and state.
func (n *Nodes) readMetadata(ctx context.Context, host string) (meta.PartialObjectMetadata, error) {
	return readNode[meta.PartialObjectMetadata](ctx, n, metadataOnly, host)
}

// readNode reads one Node into a T, or returns errNoNode. It uses a list, so it needs no further
// permission.
func readNode[T any](ctx context.Context, n *Nodes, accept, host string) (node T, err error) {
	list, err := readPage[T](ctx, n, listQuery{kind: "Nodes", accept: accept, size: pageSize, fields: "metadata.name=" + host}, "")
	switch {
	case err != nil:
		return node, n.api.Failed("read Node "+host, err, "")
	case len(list.Items) == 0:
		return node, fmt.Errorf("%w: %s", errNoNode, host)
	}
	return list.Items[0], nil
}
