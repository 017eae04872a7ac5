package membership

import (
	"fmt"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
)

// noteReplacement says what the order to replace a silent voter means now, unless the decision has a plan that says it.
func (a *assessment) noteReplacement(d *Decision) {
	switch m := a.in.findSilentVoter(); {
	case d.Plan != nil:
	case a.unfinished != nil:
		d.addCautions(newCaution(VoteMissing, "", fmt.Sprintf(
			"Suffrage has removed the silent voter %s, and gives its vote to the first safe host, in any mode and during a pause",
			a.unfinished.silent.host), ""))
	case m != nil && !a.in.isInMaintenance(m.Host):
		d.addCautions(a.noteSilentVoter(*m, d.Refusals))
	}
}

// noteSilentVoter says when a silent voter is replaced, or what is in the way. refusals are those of the decision.
func (a *assessment) noteSilentVoter(m Member, refusals []Refusal) Caution {
	p, obstacles := a.chooseSuccessorOfSilent(m)
	left := a.in.timeUntilReplacement(m.ID)
	if left == 0 { // the guards of the removal itself
		obstacles = append(obstacles, refusals...)
	}
	if q := a.in.Request; q != nil {
		obstacles = []Refusal{hold(OperationOpen, "", "the request for "+q.Title()+" comes first", "")}
	}

	if len(obstacles) > 0 {
		r := obstacles[0]
		c := newCaution(ReplacementBlocked, m.Label(), "your order to replace "+m.Label()+" has to wait, because "+r.Summary, "")
		if r.NextStep().Has() {
			c.Next, c.Text = r.NextStep(), advice.Textf("%s; %s", c.Summary, r.NextStep())
		}
		return c
	}

	gives := "Suffrage gives"
	if a.in.Policy.Mode != Active {
		gives = "mode active would give"
	}
	return newCaution(ReplacementDue, m.Label(), fmt.Sprintf("if %s stays silent for %s more, %s its vote to %s, as you have ordered",
		m.Host, text.EstimateInWords(left), gives, p.Successor), "")
}
