package view

import (
	"strings"
	"testing"

	"suffrage/internal/fleet"
	"suffrage/membership"
)

func TestStatusSaysHowToFreeFormerServers(t *testing.T) {
	s := Status{FormerServers: []fleet.FormerServer{{Host: "h1", Pods: "kube-system/coredns-7c9 (part of K3s)"}, {Host: "h2", Pods: "shop/db-0 (no other host)"}}}
	const want = `
former servers still run these pods:
  h1: kube-system/coredns-7c9 (part of K3s)
  h2: shop/db-0 (no other host)
before you switch these hosts off, read docs/3-activate/mode.md and run:
  kubectl cordon h1 h2
  kubectl -n kube-system scale deploy coredns --current-replicas=1 --replicas=2
  kubectl -n kube-system rollout status deploy coredns
  kubectl drain h1 h2 --ignore-daemonsets
`
	var out strings.Builder
	if s.printFormerServers(&out); out.String() != want {
		t.Errorf("it prints:%s", &out)
	}
	out.Reset()
	s.FormerServers = s.FormerServers[1:]
	if s.printFormerServers(&out); strings.Contains(out.String(), "coredns") {
		t.Errorf("without CoreDNS it prints:%s", &out)
	}
}

func TestPreviewNamesPodsOfLaterSwaps(t *testing.T) {
	const line = "h1: ops/prometheus-0 (emptyDir)"
	var out strings.Builder
	if PrintActivePreview(&out, membership.Inputs{}, "", line); !strings.Contains(out.String(), "until its K3s is back:\n  "+line) {
		t.Errorf("it prints:\n%s", &out)
	}
}
