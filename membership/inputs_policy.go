package membership

// Capabilities describe how a distribution runs etcd. Code asks for a capability and does not compare
// the names of flavours.
type Capabilities struct {
	// MovesVotes: agents can start and stop members, so Suffrage can move votes.
	MovesVotes bool
	// OwnMember: etcd runs in "suffrage member", with certificates from the fleet's CA.
	OwnMember bool
	// Embedded: etcd runs inside a Kubernetes server, which brings its version and certificates.
	Embedded bool
	// JoinsItself: a starting server adds and promotes its own learner, even after it was removed.
	JoinsItself bool
	// RemovesByNode: the distribution removes a member when its Node has an annotation.
	RemovesByNode bool
	// Regrades: a server can run etcd without an API server.
	Regrades bool
}

// CapabilitiesOf returns the capabilities of a stored flavour.
func CapabilitiesOf(flavour string) Capabilities {
	switch flavour {
	case K3s:
		return Capabilities{MovesVotes: true, Embedded: true, JoinsItself: true, RemovesByNode: true, Regrades: true}
	case External:
		return Capabilities{}
	}
	return Capabilities{MovesVotes: true, OwnMember: true}
}

// Distro returns the capabilities of the fleet's distribution.
func (p Policy) Distro() Capabilities { return CapabilitiesOf(p.Flavour) }
