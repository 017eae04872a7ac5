package life

import (
	"fmt"
	"strings"
)

// observation is what the test sees by itself, without asking Suffrage.
type observation struct {
	// voters are in etcd's member list, and serving of them answer a read that needs a quorum.
	voters, serving int
	// clusters is how many clusters take a write.
	clusters int
	// controller: one runs on some host.
	controller bool
	// reaches: the host that prints the status can read from etcd.
	reaches bool
	// clientError is why a client of some host's datastore endpoint cannot write.
	clientError string
}

// checkStatus compares the first line of status and its exit code with what clients see.
func checkStatus(printed string, code int, o observation) error {
	first, _, _ := strings.Cut(printed, "\n")
	label, _, _ := strings.Cut(first, ":")
	spare := o.serving > o.voters/2+1
	want, wrong := code, ""
	switch strings.TrimPrefix(label, "NO CONTROLLER, ") {
	case "REPLACED", "OLD CLUSTER RUNS": // the line about etcd comes later
	case "healthy":
		want, wrong = 0, o.unhealthy(spare)
	case "NO CONTROLLER", "DEGRADED":
		want, wrong = 0, when(o.clusters == 0, "no write succeeds")
	case "DATA DIFFER":
		want, wrong = 1, when(o.clusters == 0, "no write succeeds")
	case "AT RISK":
		want, wrong = 5, when(o.clusters == 0, "no write succeeds")+when(o.serving == o.voters && spare && o.reaches, "all voters serve")
	case "WRITES FAIL":
		want, wrong = 6, when(o.clusters > 0, "a write succeeds")
	case "QUORUM LOST":
		want, wrong = 4, when(o.serving > 0, "a quorum serves")
	default:
		want, wrong = 1, when(o.reaches, "this host reads from etcd")
	}
	if wrong == "" && code != want {
		wrong = fmt.Sprintf("its exit code is %d, and not %d", code, want)
	}
	if wrong != "" {
		return fmt.Errorf("status says %q, but %s", first, wrong)
	}
	return nil
}

// unhealthy returns the first reason why a status without a warning would be wrong.
func (o observation) unhealthy(spare bool) string {
	switch {
	case o.clusters != 1:
		return fmt.Sprintf("%d clusters take writes", o.clusters)
	case !spare:
		return fmt.Sprintf("only %d of %d voters serve", o.serving, o.voters)
	case !o.controller:
		return "no controller runs"
	case !o.reaches:
		return "this host cannot read from etcd"
	}
	return o.clientError
}

func when(condition bool, text string) string {
	if condition {
		return text
	}
	return ""
}
