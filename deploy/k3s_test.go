package deploy

import (
	"strings"
	"testing"
)

func TestK3s(t *testing.T) {
	all, err := K3s()
	if err != nil {
		t.Fatal(err)
	}
	kinds := map[string]int{}
	for _, o := range all {
		kind := o["kind"].(string)
		kinds[kind]++
		if kind != "ValidatingAdmissionPolicy" || o["metadata"].(map[string]any)["name"] != "suffrage-nodes" {
			continue
		}
		variables := o["spec"].(map[string]any)["variables"].([]any)
		for i, want := range map[int]string{2: "etcd.k3s.cattle.io/remove", 3: "control-plane"} {
			if got := variables[i].(map[string]any)["expression"].(string); !strings.Contains(got, want) {
				t.Errorf("variable %d is not K3s's: %s", i, got)
			}
		}
	}
	if all[0]["kind"] != "Namespace" || kinds["ServiceAccount"] != 3 || kinds["FlowSchema"] != 1 {
		t.Errorf("first %v, in all %v", all[0]["kind"], kinds)
	}
	object := map[string]any{"a": []any{map[string]any{"b": "c"}}}
	for patch, want := range map[string]string{
		`[{op: test, path: /a/0/b, value: d}]`:    "found c",
		`[{op: replace, path: /a/1/b, value: d}]`: "there is no /a/1/b",
		`[{op: remove, path: /a/0/b}]`:            "remove /a/0/b",
	} {
		if err := change(object, patch); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", patch, err, want)
		}
	}
}
