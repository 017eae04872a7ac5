package kube

import (
	"strings"
	"testing"

	"suffrage/membership"
)

func TestMistakeHoldsOnlyItsHost(t *testing.T) {
	const annotate = "kubectl annotate --overwrite node h4 "
	for _, c := range []struct {
		annotation, label, correction, unknown string
	}{
		{annotation: "suffrage.io/pin=true", correction: annotate + "suffrage.io/pinned=true suffrage.io/pin-"},
		{annotation: "suffrage.io/Pined=true", correction: annotate + "suffrage.io/pinned=true suffrage.io/Pined-"},
		{annotation: "sufrage.io/pinned=true", correction: annotate + "suffrage.io/pinned=true sufrage.io/pinned-"},
		{annotation: "suffrage.io/ineligible=true", correction: annotate + "suffrage.io/eligible=false suffrage.io/ineligible-"},
		{annotation: "suffrage.io/elligable=no", correction: annotate + "suffrage.io/eligible=false suffrage.io/elligable-"},
		{annotation: "suffrage.io/pinned=yes\n", correction: annotate + "suffrage.io/pinned=true"},
		{annotation: "suffrage.io/pinned=", correction: annotate + "suffrage.io/pinned=true"},
		{annotation: "suffrage.io/eligible=False", correction: annotate + "suffrage.io/eligible=false"},
		{label: "suffrage.io/pinned=true", correction: annotate + "suffrage.io/pinned=true, then: kubectl label node h4 suffrage.io/pinned-"},
		{annotation: "suffrage.io/pinned=false"},
		{annotation: "suffrage.io/pinned-reason=the rack"},
		{annotation: "suffrage.io/role=voter"},
		{annotation: "storage.io/pinned=true"},
		{annotation: "pinned=true"},
		{annotation: "suffrage.io/of-a-newer-version=true", unknown: "suffrage.io/of-a-newer-version"},
	} {
		var mistaken, other statusNode
		mistaken.Name, mistaken.Annotations, mistaken.Labels = "h4", map[string]string{Eligible: "true"}, map[string]string{}
		other.Name, other.Annotations = "h5", map[string]string{Eligible: "true"}
		for pair, into := range map[string]map[string]string{c.annotation: mistaken.Annotations, c.label: mistaken.Labels} {
			if key, value, isSet := strings.Cut(pair, "="); isSet {
				into[key] = value
			}
		}

		look := lookAt([]statusNode{mistaken, other})
		node, mark, correction := look.States["h4"], look.Marks["h4"], ""
		if node.MarkMistake != nil {
			correction = node.MarkMistake.Correction("h4").Plain()
		}
		if correction != c.correction || node.UnknownAnnotations != c.unknown {
			t.Errorf("%+v: the correction is %q, and unknown are %q", c, correction, node.UnknownAnnotations)
		}
		withStored := membership.Mark{Eligible: &membership.Say{Value: true}, Pinned: &membership.Say{}}.And(mark)
		isHeld := c.correction != ""
		if withStored.IsPinned() != isHeld || withStored.IsEligible() == isHeld || look.Marks["h5"].Word() != "eligible" {
			t.Errorf("%+v: h4 is %s, and h5 is %s", c, withStored, look.Marks["h5"])
		}
	}
}
