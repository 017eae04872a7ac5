package view

import (
	"bytes"
	"testing"
	"time"

	"suffrage/internal/daemon/page/pagetest"
	"suffrage/membership"
)

func TestPlansShowTheirNotes(t *testing.T) {
	const note = "h3 stops its API server."
	d := membership.Decision{Kind: membership.Planned, Plan: &membership.Plan{Out: "h3", In: "h4", Notes: []string{note}}}
	var plan, swap bytes.Buffer
	PrintDecision(&plan, d, time.Now())
	wantTexts(t, "plan", &plan, note)
	PrintSteps(&swap, d.Plan)
	wantTexts(t, "swap", &swap, note)
}

// The owner may be away when the first plan comes.
func TestModeActiveWarnsOfKubeconfigs(t *testing.T) {
	in := pagetest.Fleet{Hosts: 4}.Look(time.Now()).Inputs
	in.Policy.Flavour = membership.K3s
	var out bytes.Buffer
	PrintActivePreview(&out, in, "")
	wantTexts(t, "mode active", &out, "A kubeconfig that points to one server stops working", "docs/7-background/k3s.md#an-address-for-kubectl")
}
