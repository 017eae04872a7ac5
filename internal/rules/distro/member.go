package distro

import "suffrage/membership"

// NodeOfMember is membership.NodeOfMember.
func NodeOfMember(name string) string { return membership.NodeOfMember(name) }
