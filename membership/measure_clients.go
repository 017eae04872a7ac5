package membership

import (
	"fmt"

	"suffrage/fitness"
)

// SlowServer is a voter whose own clients wait much longer for a write than those of most voters.
type SlowServer struct {
	Host string `json:"host"`
	// Write is how long they wait, in seconds.
	Write fitness.Figure `json:"write"`
}

// Suffix returns " (205 ms for h3's clients)", to follow the time of a write. It is empty for the zero value.
func (s SlowServer) Suffix() string {
	if s.Host == "" {
		return ""
	}
	return fmt.Sprintf(" (%s for %s's clients)", s.Write.Text("s"), s.Host)
}

// findSlowServer returns the slowest of these voters by their clients' write times, if it is much slower than the
// median. It leaves out a voter that does not answer or has no API server, because that one has no clients.
func (a *assessment) findSlowServer(voters []string, writes []fitness.Figure, median fitness.Figure) (slowest SlowServer) {
	for i, v := range voters {
		if took := writes[i]; took > slowest.Write && took < fitness.Inf && ClearlyFaster(took, median) &&
			(!a.isVoter(v) || a.in.View.voterAnswers(v) && a.hosts[v].Grade() != fitness.EtcdOnly) {
			slowest = SlowServer{v, took}
		}
	}
	return slowest
}
