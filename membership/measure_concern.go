package membership

import (
	"strings"

	"suffrage/internal/base/lists"
	"suffrage/membership/reason"
)

// concern is a fact that speaks against a host, with its weight. place_concerns.go has the rules.
type concern struct {
	reason.Concern
	// isSerious: the host comes last, and gets no vote for mere speed. Other concerns decide only among equal hosts.
	isSerious bool
}

// concerns are those of one host.
type concerns []concern

// serious returns the first serious concern, or nil.
func (c concerns) serious() *concern {
	return lists.Find(c, func(x concern) bool { return x.isSerious })
}

func (c concerns) String() string {
	return strings.Join(each(c, concern.String), ", ")
}
