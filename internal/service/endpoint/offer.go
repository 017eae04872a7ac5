package endpoint

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/credentials"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/text"
)

// failureReportTime is how long a failed handshake stays in the host's report. gRPC's clients retry within
// two minutes.
const failureReportTime = 5 * time.Minute

// datastoreTLS is the TLS of the datastore's port.
//
// A client reads the certificates that it trusts when it starts, and its handshake does not name them. So the endpoint
// offers one certificate until a client rejects it, and then the next: the host's, its own, and the host's former ones.
// Clients connect again by themselves.
type datastoreTLS struct {
	credentials.TransportCredentials
	e *Endpoint
}

// certificateOffers tracks which of the endpoint's certificates is offered, and how the last handshakes
// ended.
type certificateOffers struct {
	mu       sync.Mutex
	turn     int    // counts the changes to the next certificate
	rejected int    // such changes since the last successful handshake
	formerCA bool   // the last successful handshake used a certificate of a replaced CA
	failure  string // why the last handshake failed
	failedAt time.Time
}

// certificateOffer describes the certificate that one handshake has offered.
type certificateOffer struct {
	turn, choices int  // certificateOffers.turn at that time, and how many certificates there were
	former        bool // it is from a replaced CA
}

func (d datastoreTLS) Clone() credentials.TransportCredentials { return d }

// ServerHandshake does one handshake with the certificate whose turn it is, and records whether the client
// accepted that certificate.
func (d datastoreTLS) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	files, offers := d.e.o.TLS, &d.e.offers
	var made certificateOffer
	refused := func(err error) {
		offers.noteFailure(err.Error())
		d.e.logRefusal(err)
	}
	conn, info, err := credentials.NewTLS(&tls.Config{
		MinVersion: tls.VersionTLS12,
		NextProtos: []string{"h2"},
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
			c, err := files.serverConfig(refused)
			if err == nil {
				made = offers.chooseCertificate(&c.Certificates[0], files)
			}
			return c, err
		},
	}).ServerHandshake(raw)
	switch {
	case err == nil:
		offers.noteAccepted(made)
	case rejectsCertificate(err) && offers.noteRejected(made):
		refused(errUntrusted)
	}
	return conn, info, err
}

var errUntrusted = advice.Errorf("a client trusts none of the endpoint's certificates; "+
	"if it started before the CA was replaced, restart it, for K3s with: %s", advice.Sudo("systemctl restart k3s"))

// rejectsCertificate reports whether the client ended the handshake because of the endpoint's certificate.
func rejectsCertificate(err error) bool {
	alert, ok := errors.AsType[*net.OpError](err)
	return ok && alert.Op == "remote error" && strings.Contains(alert.Err.Error(), "certificate")
}

// chooseCertificate puts the certificate whose turn it is into pair, which comes with the host's
// certificate. The others are the endpoint's own and the host's former ones. All are for the host's key.
func (o *certificateOffers) chooseCertificate(pair *tls.Certificate, files TLS) certificateOffer {
	otherKey := func(c *x509.Certificate) bool { // the host may have joined again
		return !bytes.Equal(c.RawSubjectPublicKeyInfo, pair.Leaf.RawSubjectPublicKeyInfo)
	}
	var others []*x509.Certificate
	if own, err := identity.LoadCertificate(files.Own); err == nil && !otherKey(own) {
		others = append(others, own)
	}
	firstFormer := 1 + len(others)
	others = append(others, slices.DeleteFunc(identity.FormerCertificates(files.Former, time.Now()), otherKey)...)
	o.mu.Lock()
	defer o.mu.Unlock()
	choices := 1 + len(others)
	i := o.turn % choices
	if i > 0 {
		pair.Certificate, pair.Leaf = [][]byte{others[i-1].Raw}, others[i-1]
	}
	return certificateOffer{turn: o.turn, choices: choices, former: i >= firstFormer}
}

// noteAccepted records a successful handshake, and clears the last failure.
func (o *certificateOffers) noteAccepted(made certificateOffer) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.rejected, o.failure, o.formerCA = 0, "", made.former
}

// noteRejected moves on to the next certificate, and reports whether clients have now rejected all of them.
// An API server opens many connections at once, so the rejections of one turn count as one.
func (o *certificateOffers) noteRejected(made certificateOffer) (all bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if made.turn == o.turn {
		o.turn++
		o.rejected++
	}
	return o.rejected >= made.choices
}

// noteFailure records why a handshake has failed, for the host's report.
func (o *certificateOffers) noteFailure(why string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.failure, o.failedAt = text.Clip(text.Line(why), maxErrorText), time.Now()
}

// report returns why handshakes fail, and whether the last client needed a former certificate.
func (o *certificateOffers) report() (failure string, formerCA bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if time.Since(o.failedAt) > failureReportTime {
		o.failure = ""
	}
	return o.failure, o.formerCA
}
