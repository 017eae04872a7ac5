package life

import (
	"context"
	"crypto/tls"
	"net/netip"
	"slices"
)

// The steps that change who can reach the fleet, and where.

// pending has the fields of `suffrage host pending -o json`.
type pending struct {
	Fingerprint string
	Invitations []struct {
		ID   string
		Host *struct{}
	}
	Asking []struct{ Host struct{ Fingerprint string } }
}

// admit lets a host join without a code.
func (l *life) admit(a args) {
	h := a.hosts[0]
	l.ensureK3sAgent(h)
	l.writeSettings(h)
	desk := l.desk()
	open, err := ask[pending](desk, "host pending")
	if err == nil {
		_, err = l.look() // the CA may have moved since the last step
	}
	ca := l.resolve("ca")
	if err != nil || ca == nil {
		l.giveUp(statusTrue, "the fleet is healthy, but its CA does not answer: %v", err)
	}
	wait := l.inBackground(h, "sudo suffrage join "+ca.Address()+" --fingerprint "+open.Fingerprint+l.setup.flags)
	err = within(maxGap, func() error {
		open, err = ask[pending](desk, "host pending")
		return failIf(len(open.Asking) == 0, "nobody asks: %v", err)
	})
	if err == nil {
		l.need(l.do(desk, "sudo suffrage host admit "+h.Name()+" --fingerprint "+open.Asking[0].Host.Fingerprint))
	}
	l.joined(h, l.need(wait()).printed)
	l.do(desk, "suffrage host eligible "+h.Name())
}

// cancelInvitation invites a host, and cancels all open invitations. The line must not work afterwards.
func (l *life) cancelInvitation(a args) {
	h, desk := a.hosts[0], l.desk()
	lines := findJoinLines(l.command(desk, "sudo suffrage host invite").printed)
	if len(lines) == 0 {
		l.skip("there is no invitation")
		return
	}
	var open pending
	if !l.require(nothingUnasked, func() (err error) {
		open, err = ask[pending](desk, "host pending")
		return err
	}) {
		return
	}
	for _, invitation := range open.Invitations {
		if invitation.Host == nil {
			l.need(l.do(desk, "sudo suffrage host cancel "+invitation.ID))
		}
	}
	l.ensureK3sAgent(h)
	l.writeSettings(h)
	if l.terminal(h, lines[0], nil).ok() {
		l.giveUp(nothingUnasked, "%s has joined with an invitation that was cancelled", h.Name())
	}
	if h.hasK3s { // a spare has only the package
		l.reinstall(h)
	}
}

// addAndRemoveClient checks that a client such as Patroni can write for as long as the owner allows it.
func (l *life) addAndRemoveClient(args) {
	const dir, port, prefix = "/root/patroni/", "2479", "/service/"
	h := l.desk()
	l.need(l.do(h, "sudo suffrage config set --local endpoint.client_port "+port))
	l.need(l.do(h, "sudo suffrage client add patroni --prefix "+prefix+" --dir "+dir))
	trust := l.newTLS(func() []byte { return h.read(dir + "ca.crt") }, func() (tls.Certificate, error) { return h.keyPair(dir + "client") })
	client := l.connect(nil, trust, []string{"https://" + h.Address() + ":" + port})
	defer client.Close()
	write := func() error {
		ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
		defer cancel()
		_, err := client.Put(ctx, prefix+"leader", h.Name())
		return err
	}
	if err := within(maxGap, write); err != nil {
		l.violate(adviceWorks, "a new client cannot write with the files that it got: %v", err)
	}
	l.need(l.do(h, "sudo suffrage client remove patroni"))
	if err := within(maxGap, func() error { return failIf(write() == nil, "a removed client still writes") }); err != nil {
		l.violate(nothingUnasked, "%v", err)
	}
}

// readdress gives a host the other one of its two addresses.
func (l *life) readdress(a args) {
	h := a.hosts[0]
	address := netip.MustParseAddr(h.Address()).As4()
	address[3] ^= 128
	h.SetAddress(netip.AddrFrom4(address).String())
	if h.hasK3s {
		l.writeK3sConfig(h, true)
	}
	l.clients.etcd.SetEndpoints(clientURLs(l.hosts)...)
	const line = "sudo suffrage cluster readdress"
	if printed := l.printStatus(h).printed; !slices.ContainsFunc(findAdvice(printed), func(a advice) bool { return a.line == line }) {
		l.violate(adviceWorks, "status on %s does not say what to do about its new address: %s", h.Name(), lastLines(printed, 6))
	}
	l.need(l.complete(h, line))
	h.image = "" // it has the old address
	for _, standby := range l.withRole("standby") {
		if standby.hasK3s && standby != h { // its agent may join at the server that has moved
			l.need(l.do(standby, line))
			standby.image = ""
		}
	}
}
