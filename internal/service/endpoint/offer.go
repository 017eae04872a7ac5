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

// failureReportTime is how long a failed handshake is reported. gRPC's clients try again within two minutes.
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

// certificateOffers are what the handshakes have shown.
type certificateOffers struct {
	mu       sync.Mutex
	turn     int // counts the changes to the next certificate
	rejected int // changes since the last good handshake
	formerCA bool
	failure  string
	failedAt time.Time
}

// certificateOffer is the certificate of one handshake.
type certificateOffer struct {
	turn, choices int
	former        bool
}

func (d datastoreTLS) Clone() credentials.TransportCredentials { return d }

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

// chooseCertificate puts the certificate whose turn it is into the host's pair. All are for the host's key.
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

func (o *certificateOffers) noteAccepted(made certificateOffer) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.rejected, o.failure, o.formerCA = 0, "", made.former
}

// noteRejected goes on to the next certificate, and reports whether all of them were rejected. An API server opens many
// connections at once, and they count as one.
func (o *certificateOffers) noteRejected(made certificateOffer) (all bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if made.turn == o.turn {
		o.turn++
		o.rejected++
	}
	return o.rejected >= made.choices
}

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
