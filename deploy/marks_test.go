package deploy

import (
	"os"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// A pruned Node loses its vote, so removing the example from Git could cost the quorum.
func TestNoNodeOfTheMarksCanBePruned(t *testing.T) {
	text, err := os.ReadFile("examples/marks/marks.yaml")
	if err != nil {
		t.Fatal(err)
	}
	for document := range strings.SplitSeq(string(text), "\n---\n") {
		var node struct {
			Metadata struct{ Labels, Annotations map[string]string }
		}
		if err := yaml.Unmarshal([]byte(document), &node); err != nil {
			t.Fatal(err)
		}
		labels, annotations := node.Metadata.Labels, node.Metadata.Annotations
		for tool, isKept := range map[string]bool{
			"K3s":     labels["objectset.rio.cattle.io/prune"] == "false",
			"Flux":    annotations["kustomize.toolkit.fluxcd.io/prune"] == "disabled",
			"Argo CD": annotations["argocd.argoproj.io/sync-options"] == "Prune=false,Delete=false",
		} {
			if !isKept {
				t.Errorf("%s may delete this Node:\n%s", tool, document)
			}
		}
	}
}
