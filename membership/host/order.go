package host

import (
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"suffrage/fitness"
	"suffrage/internal/base/strict"
	"suffrage/membership"
)

// MaxOrder limits an order's JSON, in bytes. The largest real order has 4 KiB.
const MaxOrder = 64 << 10

// Order is an order as its host validates and carries it out.
type Order membership.Order

// String names the order's verb, operation and term.
func (o Order) String() string {
	return fmt.Sprintf("%s for operation %s, term %d", o.Verb, o.Operation, o.Term)
}

var (
	operationPattern = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._:-]{0,63}$`)
	memberPattern    = regexp.MustCompile(`^[0-9a-f]{1,16}$`)
	// peerNamePattern matches a host's name, and K3s's name of a member, which has a suffix.
	peerNamePattern = regexp.MustCompile(`^[a-z0-9]([a-z0-9.-]{0,126}[a-z0-9])?$`)
)

// DecodeOrder decodes and validates one order. It rejects unknown keys and trailing data.
func DecodeOrder(data []byte) (Order, error) {
	var o Order
	if err := strict.JSON(data, MaxOrder, &o); err != nil {
		return o, fmt.Errorf("host: order: %w", err)
	}
	return o, o.Validate()
}

// Validate returns an error if the order is malformed, whichever host gets it.
func (o Order) Validate() error {
	bad := func(format string, args ...any) error {
		return fmt.Errorf("host: order: %s", fmt.Sprintf(format, args...))
	}
	isRegrade := o.Verb == membership.Regrade
	hasValidGrade := o.To == fitness.Full || o.To == fitness.EtcdOnly
	if isRegrade && !hasValidGrade || !isRegrade && o.To != "" {
		return bad("%s with the grade %.40q: %s or %s for %s, none for any other", o.Verb, o.To, fitness.Full, fitness.EtcdOnly, membership.Regrade)
	}
	switch o.Verb {
	case membership.SaveSnapshot, membership.StoreSwap, membership.Fence, membership.Unfence, membership.Regrade,
		membership.Restart, membership.Reboot, membership.Run:
		if len(o.Peers) > 0 {
			return bad("%s has no peers", o.Verb)
		}
	case membership.Retire:
	case membership.StartMember:
		if len(o.Peers) == 0 {
			return bad("%s with no peers: 1 to %d are needed", o.Verb, fitness.MaxVoters)
		}
	default:
		return bad("%.40q is not a verb of a host", o.Verb)
	}
	switch {
	case len(o.Peers) > fitness.MaxVoters:
		return bad("%s with %d peers, at most %d", o.Verb, len(o.Peers), fitness.MaxVoters)
	case len(o.SettingsFrom) > fitness.MaxVoters, len(o.SettingsFrom) > 0 && o.Verb != membership.StartMember,
		slices.ContainsFunc(o.SettingsFrom, func(name string) bool { return !peerNamePattern.MatchString(name) }):
		return bad("%s with settings from %.80q: only %s has them, from at most %d hosts",
			o.Verb, strings.Join(o.SettingsFrom, " "), membership.StartMember, fitness.MaxVoters)
	case o.Term == 0:
		return bad("term 0: terms begin at 1")
	case !operationPattern.MatchString(o.Operation):
		return bad("operation %.80q: 1 to 64 letters, digits and . _ : -", o.Operation)
	case o.Member != "" && !memberPattern.MatchString(o.Member):
		return bad("member %.40q: want an ID in hexadecimal", o.Member)
	}
	for name, peer := range o.Peers {
		if !peerNamePattern.MatchString(name) || !isPeerURL(peer) {
			return bad("peer %.80q at %.200q: want a host's name and https://address:port", name, peer)
		}
	}
	return nil
}

// isPeerURL reports whether a text is an HTTP or HTTPS URL with a host, a port and nothing else.
func isPeerURL(s string) bool {
	u, err := url.Parse(s)
	if err != nil || len(s) > 200 {
		return false
	}
	isHTTP := u.Scheme == "https" || u.Scheme == "http"
	hasNothingElse := u.User == nil && u.RawQuery == "" && u.Fragment == "" && (u.Path == "" || u.Path == "/")
	return isHTTP && u.Hostname() != "" && u.Port() != "" && hasNothingElse
}
