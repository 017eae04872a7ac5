package apiserver

import (
	"context"
	"encoding/json"

	core "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

// The ConfigMap with the newest signed host list. Its resourceVersion makes an update a compare-and-swap
// in etcd, for which the CA has no certificate.
const (
	listObject = "suffrage-authority"
	listKey    = "hosts.signed"
)

// StoredListKey is the etcd key of that ConfigMap.
var StoredListKey = "/registry/configmaps/" + DefaultConfig().Namespace + "/" + listObject

// DecodeStoredList returns the signed list in the value of StoredListKey, or nil.
func DecodeStoredList(value []byte) []byte {
	var m core.ConfigMap
	if !DecodeStored(value, &m) {
		return nil
	}
	return []byte(m.Data[listKey])
}

type configMap struct {
	APIVersion string `json:"apiVersion"`
	Kind       string `json:"kind"`
	Metadata   struct {
		Name            string `json:"name"`
		ResourceVersion string `json:"resourceVersion,omitempty"`
	} `json:"metadata"`
	Data map[string]string `json:"data"`
}

// Load is admission.Register's.
func (i Issuer) Load(ctx context.Context) (text []byte, version string, err error) {
	s, err := i.open()
	if err != nil {
		return nil, "", err
	}
	defer s.Close()
	var m configMap
	if err := s.send(ctx, "GET", nil, &m, "configmaps", listObject); err != nil && !apierrors.IsNotFound(err) {
		return nil, "", err
	}
	return []byte(m.Data[listKey]), m.Metadata.ResourceVersion, nil
}

// Swap is admission.Register's.
func (i Issuer) Swap(ctx context.Context, version string, text []byte) (bool, error) {
	s, err := i.open()
	if err != nil {
		return false, err
	}
	defer s.Close()
	m := configMap{APIVersion: "v1", Kind: "ConfigMap", Data: map[string]string{listKey: string(text)}}
	m.Metadata.Name, m.Metadata.ResourceVersion = listObject, version
	if version == "" {
		err = s.send(ctx, "POST", m, nil, "configmaps")
	} else {
		err = s.send(ctx, "PUT", m, nil, "configmaps", listObject)
	}
	if apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err) {
		return false, nil
	}
	return err == nil, err
}

// Voters is admission.Register's.
func (i Issuer) Voters(ctx context.Context) ([]string, error) {
	s, err := i.open()
	if err != nil {
		return nil, err
	}
	defer s.Close()
	return s.servers(ctx)
}

// servers names the Nodes that run etcd. Neither a kubelet nor Suffrage may set that label.
func (s session) servers(ctx context.Context) (names []string, err error) {
	said, err := Body(s.Verb("GET").AbsPath("/api/v1/nodes").Param("labelSelector", "node-role.kubernetes.io/etcd=true").
		SetHeader("Accept", "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1").Do(ctx))
	if err != nil {
		return nil, s.Failed("list the servers' Nodes", err, "")
	}
	var list struct {
		Items []struct{ Metadata struct{ Name string } }
	}
	err = json.Unmarshal(said, &list)
	for _, n := range list.Items {
		names = append(names, n.Metadata.Name)
	}
	return names, err
}
