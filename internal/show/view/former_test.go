package view

import (
	"strings"
	"testing"

	"suffrage/internal/fleet"
	"suffrage/membership"
)

func TestStatusSaysHowToFreeFormerServers(t *testing.T) {
	s := Status{FormerServers: fleet.FormerServers{
		{Host: "h1", Pods: "kube-system/coredns-7c9 (part of K3s)", CoreDNS: []string{"coredns-7c9"}, NeededForDNS: true},
		{Host: "h2", Pods: "shop/db-0 (unless a disruption budget opens)", ClosedBudget: true},
		{Host: "h3"}}}
	const want = `
former servers still run these pods:
  h1: kube-system/coredns-7c9 (part of K3s)
  h2: shop/db-0 (unless a disruption budget opens)
Before you switch these hosts off, move the pods. Pods with no controller or no
other host do not start again. Data in an emptyDir is lost, and data on these
hosts stays there. Run in this order:
  kubectl cordon h1 h2 h3
  kubectl -n kube-system scale deploy coredns --replicas=2
  kubectl -n kube-system rollout status deploy coredns
  kubectl -n kube-system label pod coredns-7c9 k8s-app-
  sleep 10
  kubectl drain h1 h2 h3 --ignore-daemonsets --delete-emptydir-data --force --timeout=2m
If a disruption budget makes that time out, this ends its pods anyway:
  kubectl drain h2 --ignore-daemonsets --delete-emptydir-data --force --disable-eviction
`
	var out strings.Builder
	if s.printFormerServers(&out); out.String() != want {
		t.Errorf("it prints:%s", &out)
	}
	out.Reset()
	s.FormerServers[0].NeededForDNS, s.FormerServers[1].ClosedBudget = false, false
	if s.printFormerServers(&out); strings.Contains(out.String(), "scale") || strings.Contains(out.String(), "--disable-eviction") {
		t.Errorf("with a second CoreDNS and open budgets it prints:%s", &out)
	}
	out.Reset()
	s.FormerServers = s.FormerServers[1:]
	if s.printFormerServers(&out); strings.Contains(out.String(), "coredns") {
		t.Errorf("without CoreDNS it prints:%s", &out)
	}
}

func TestStatusSaysWhyAFormerServerIsNotDrained(t *testing.T) {
	s := Status{FormerServers: fleet.FormerServers{{Host: "h2", Pods: "1 pod that can move"}, {Host: "h1", Off: true}}}
	var out strings.Builder
	if s.printFormerServers(&out); !strings.Contains(out.String(), "\nh1 is off or not ready, so the commands only cordon it.\n") {
		t.Errorf("it prints:%s", &out)
	}
}

func TestPreviewNamesPodsOfLaterSwaps(t *testing.T) {
	const line = "h1: ops/prometheus-0 (emptyDir)"
	var out strings.Builder
	if PrintActivePreview(&out, membership.Inputs{}, "", line); !strings.Contains(out.String(), "until its K3s is back:\n  "+line) {
		t.Errorf("it prints:\n%s", &out)
	}
}
