package deploy

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

// kustomization is as much of one as the files here need.
type kustomization struct {
	Resources []string
	Patches   []struct {
		Target struct{ Kind, Name string }
		Patch  string
	}
}

// K3s gives the objects that `kubectl apply -k deploy/kubernetes-k3s` makes, in its order, and
// those that only a fleet with an authority needs.
func K3s() ([]map[string]any, error) {
	var base, k3s kustomization
	if err := errors.Join(decode("kubernetes/kustomization.yaml", &base), decode("kubernetes-k3s/kustomization.yaml", &k3s)); err != nil {
		return nil, err
	}
	files := []string{}
	for _, name := range base.Resources {
		files = append(files, "kubernetes/"+name)
	}
	out, err := readObjects(append(files, markPolicyFile, "kubernetes-k3s/authority.yaml")...)
	if err != nil {
		return nil, err
	}
	for _, p := range k3s.Patches {
		for _, object := range out {
			name, _ := object["metadata"].(map[string]any)["name"].(string)
			if object["kind"] != p.Target.Kind || name != p.Target.Name {
				continue
			}
			if err := change(object, p.Patch); err != nil {
				return nil, fmt.Errorf("deploy: kubernetes-k3s/kustomization.yaml: %s %s: %w", p.Target.Kind, name, err)
			}
		}
	}
	return out, nil
}

const markPolicyFile = "kubernetes-k3s/marks.yaml"

// MarkPolicy gives those objects of K3s that keep the hosts from changing the marks on Nodes.
func MarkPolicy() ([]map[string]any, error) { return readObjects(markPolicyFile) }

func readObjects(files ...string) ([]map[string]any, error) {
	var out []map[string]any
	for _, file := range files {
		text, err := manifests.ReadFile(file)
		if err != nil {
			return nil, err
		}
		for d := yaml.NewDecoder(bytes.NewReader(text)); ; {
			var object map[string]any
			err := d.Decode(&object)
			if errors.Is(err, io.EOF) {
				break
			}
			if err != nil {
				return nil, fmt.Errorf("deploy: %s: %w", file, err)
			}
			out = append(out, object)
		}
	}
	return out, nil
}

func decode(file string, into any) error {
	text, err := manifests.ReadFile(file)
	if err == nil {
		err = yaml.Unmarshal(text, into)
	}
	return err
}

// change carries out a JSON patch that tests and replaces what is there.
func change(object map[string]any, patch string) error {
	var steps []struct {
		Op, Path string
		Value    any
	}
	if err := yaml.Unmarshal([]byte(patch), &steps); err != nil {
		return err
	}
	for _, s := range steps {
		keys := strings.Split(strings.TrimPrefix(s.Path, "/"), "/")
		var at any = object
		for _, key := range keys[:len(keys)-1] {
			switch in := at.(type) {
			case map[string]any:
				at = in[key]
			case []any:
				if i, err := strconv.Atoi(key); err == nil && i < len(in) {
					at = in[i]
				}
			}
		}
		last := keys[len(keys)-1]
		in, ok := at.(map[string]any)
		switch {
		case !ok || in[last] == nil:
			return fmt.Errorf("there is no %s", s.Path)
		case s.Op == "replace":
			in[last] = s.Value
		case s.Op != "test" || in[last] != s.Value:
			return fmt.Errorf("%s %s: found %v", s.Op, s.Path, in[last])
		}
	}
	return nil
}
