package event

import "suffrage/internal/base/advice"

// addSelfMarks tells the owner of each K3s agent that has lately marked itself eligible.
func (f *Findings) addSelfMarks(r Round) {
	for _, h := range r.Inputs.View.Hosts {
		if !h.MarkedItselfEligible() || r.Inputs.Now.Sub(h.Mark.Eligible.At) > newsAge {
			continue
		}
		f.News = append(f.News, Notice{
			ID:    ID{MarkChanged, keyAt(h.Name+" eligible", h.Mark.Eligible.At)},
			Title: h.Name + " marked itself eligible",
			Text:  advice.Textf("%s may now get a vote, and with it K3s's token. The mark is by %s.", h.Name, h.Mark.Eligible.By),
			Next:  advice.Textf("if that was not you, %s", advice.Sudo("suffrage host ineligible %s", h.Name).On("a server")),
		})
	}
}
