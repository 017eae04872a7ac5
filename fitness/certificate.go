package fitness

// CertificateError is a failure of TLS between a host's etcd and another member.
type CertificateError struct {
	// Peer is the ID of the other member.
	Peer string `json:"peer"`
	// ByPeer: the other member rejects this host's certificate. Otherwise this host's etcd rejects the other's.
	ByPeer bool `json:"by_peer,omitempty"`
}

// MaxCertificateErrors bounds those of one report.
const MaxCertificateErrors = 32
