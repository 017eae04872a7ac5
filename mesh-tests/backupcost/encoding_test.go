package backupcost

import (
	"encoding/json"
	"fmt"
	"reflect"
	"time"

	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

// builtIn is an object of one of Kubernetes's own types.
type builtIn interface {
	meta.Object
	Marshal() ([]byte, error)
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func kindOf(o builtIn) string { return reflect.TypeOf(o).Elem().Name() }

// encode returns an object as the API server stores it.
func encode(apiVersion string, o builtIn) []byte {
	envelope := runtime.Unknown{TypeMeta: runtime.TypeMeta{APIVersion: apiVersion, Kind: kindOf(o)}, Raw: must(o.Marshal())}
	return append([]byte("k8s\x00"), must(envelope.Marshal())...)
}

// managedFields returns the entries of two managers. One owns the status, and the other all the rest.
func managedFields(apiVersion string, object any, at time.Time) (entries []meta.ManagedFieldsEntry) {
	var content map[string]any
	if err := json.Unmarshal(must(json.Marshal(object)), &content); err != nil {
		panic(err)
	}
	add := func(manager, subresource string, owned map[string]any) {
		entries = append(entries, meta.ManagedFieldsEntry{
			Manager: manager, Operation: meta.ManagedFieldsOperationUpdate, APIVersion: apiVersion, Time: &meta.Time{Time: at},
			FieldsType: "FieldsV1", FieldsV1: meta.NewFieldsV1(string(must(json.Marshal(fieldSet(owned))))), Subresource: subresource,
		})
	}
	status, _ := content["status"].(map[string]any)
	metadata, _ := content["metadata"].(map[string]any)
	delete(content, "status")
	for _, unowned := range []string{"name", "namespace", "uid", "creationTimestamp", "managedFields"} {
		delete(metadata, unowned)
	}
	add("controller", "", content)
	if len(status) > 0 {
		add("k3s", "status", map[string]any{"status": status})
	}
	return entries
}

// fieldSet returns the names of all fields in a decoded JSON value, in the notation of managedFields.
func fieldSet(value any) map[string]any {
	set := map[string]any{}
	switch value := value.(type) {
	case map[string]any:
		for name, field := range value {
			set["f:"+name] = fieldSet(field)
		}
	case []any:
		for _, item := range value {
			fields, _ := item.(map[string]any)
			for _, key := range []string{"name", "type", "uid"} {
				if id, has := fields[key]; has {
					set[fmt.Sprintf("k:{%q:%q}", key, id)] = fieldSet(item)
					break
				}
			}
		}
	}
	return set
}
