package membership

import "suffrage/internal/base/advice"

// guardRotation refuses an operation while the fleet's CA is being replaced, because that restarts voters or ends
// the controller's token. Exception: a step towards an odd number of three or more voters. The replacement may need it.
func guardRotation(a *assessment, c change) []Refusal {
	if n := len(a.in.View.Voters()); !a.in.ReplacingCA || n < 3 || n%2 == 0 {
		return nil
	}
	return []Refusal{hold(ReplacingCA, "", "the fleet's CA is being replaced"+c.then,
		advice.Textf("wait until that has ended; if it was interrupted: %s", advice.Sudo("suffrage authority replace")))}
}
