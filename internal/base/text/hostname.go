package text

import "regexp"

// IsHostName reports whether a kubelet can register its Node with this name. The kubelet also puts the
// name into the label kubernetes.io/hostname, which limits its length.
func IsHostName(s string) bool { return len(s) <= 63 && dnsName.MatchString(s) }

var dnsName = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]*[a-z0-9])?(\.[a-z0-9]([a-z0-9-]*[a-z0-9])?)*$`)
