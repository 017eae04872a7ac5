package apiserver

import (
	"context"
	"maps"
	"net/url"

	"k8s.io/client-go/rest"
)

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
