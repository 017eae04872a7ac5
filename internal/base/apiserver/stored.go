package apiserver

import (
	"bytes"

	"k8s.io/apimachinery/pkg/runtime"
)

// DecodeStored reads an object as the API server stores it in etcd. It returns false for any other value, such as an encrypted one.
func DecodeStored(value []byte, into interface{ Unmarshal([]byte) error }) bool {
	var object runtime.Unknown
	encoded, isKubernetes := bytes.CutPrefix(value, []byte("k8s\x00"))
	return isKubernetes && object.Unmarshal(encoded) == nil && into.Unmarshal(object.Raw) == nil
}
