package distro

import "regexp"

// embeddedMember is how K3s and RKE2 name a member: after its Node, with a random suffix.
var embeddedMember = regexp.MustCompile(`^(.+)-[0-9a-f]{8}$`)

// NodeOfMember returns the Node after which K3s or RKE2 has named a member of its etcd. It returns any other name as it is.
func NodeOfMember(name string) string {
	if m := embeddedMember.FindStringSubmatch(name); m != nil {
		return m[1]
	}
	return name
}
