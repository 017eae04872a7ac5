package view

import (
	"fmt"

	"suffrage/internal/base/advice"
	"suffrage/membership"
)

// markPolicyWarning is for a fleet whose hosts can change the marks on Nodes.
func markPolicyWarning() string {
	return fmt.Sprintf("hosts can change the marks on Nodes, because the admission policy suffrage-marks is missing, "+
		"so a new annotation makes no host eligible; run %s", advice.Sudo("suffrage init").On("a server"))
}

// annotationWarnings names each label or annotation that does not do what the owner may expect.
func annotationWarnings(v membership.View) (out []string) {
	for _, h := range v.Hosts {
		if h.Node == nil {
			continue
		}
		if m := h.Node.MarkMistake; m != nil {
			out = append(out, m.Warning(h.Name).String())
		}
		if keys := h.Node.UnknownAnnotations; keys != "" {
			out = append(out, fmt.Sprintf("this version ignores %s on the Node %s; to see the annotations, run %s", keys, h.Name,
				advice.Run("kubectl describe node %s", h.Name)))
		}
		if h.Node.UntrustedMark && h.Mark.Eligible == nil {
			out = append(out, fmt.Sprintf("the annotation that makes %s eligible does not count, because it appeared while hosts could set it; "+
				"if it is yours, run %s", h.Name, advice.Sudo("suffrage host eligible %s", h.Name).On("a server")))
		}
	}
	return out
}
