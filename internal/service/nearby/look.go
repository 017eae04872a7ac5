package nearby

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/net/ipv4"
)

const (
	// maxAnswers is how many answers are read, and maxFleets how many fleets are listed.
	maxAnswers = 500
	maxFleets  = 20
	// maxAnswer is the largest message of mDNS, in bytes (RFC 6762, section 17).
	maxAnswer = 9000
	// rounds is how often each network is asked, because Wi-Fi loses multicast packets.
	rounds = 3
)

// everybody is the group of those who answer mDNS.
var everybody = &net.UDPAddr{IP: net.IPv4(224, 0, 0, 251), Port: 5353}

// Look asks on all local networks for fleets. It collects answers for the whole time.
func Look(ctx context.Context, during time.Duration) ([]Fleet, error) {
	all, err := networks()
	if err != nil {
		return nil, err
	}
	conn, err := net.ListenUDP("udp4", nil)
	if err != nil {
		return nil, fmt.Errorf("nearby: %w", err)
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	found, answers, buffer := map[Fleet]bool{}, 0, make([]byte, maxAnswer)
	for range rounds {
		if err := errors.Join(ask(conn, all), conn.SetReadDeadline(time.Now().Add(during/rounds))); err != nil {
			return nil, cmp.Or(ctx.Err(), err)
		}
		for ; answers < maxAnswers && len(found) < maxFleets; answers++ {
			n, err := conn.Read(buffer)
			if err != nil { // the time is up
				break
			}
			if f, err := parse(buffer[:n]); err == nil {
				found[f] = true
			}
		}
	}
	return slices.SortedFunc(maps.Keys(found), func(a, b Fleet) int {
		return cmp.Or(cmp.Compare(a.Host, b.Host), a.Authority.Compare(b.Authority), cmp.Compare(a.Fingerprint.String(), b.Fingerprint.String()))
	}), ctx.Err()
}

// ask sends the question to each network. It fails if none takes it.
func ask(conn *net.UDPConn, all []net.Interface) error {
	var m dns.Msg
	m.SetQuestion(service+"."+domain, dns.TypePTR)
	m.RecursionDesired = false
	m.Question[0].Qclass |= 1 << 15 // answer to this socket alone (RFC 6762, section 5.4)
	question, err := m.Pack()
	if err != nil {
		return fmt.Errorf("nearby: %w", err)
	}
	var errs []error
	for _, i := range all {
		err := ipv4.NewPacketConn(conn).SetMulticastInterface(&i)
		if err == nil {
			_, err = conn.WriteTo(question, everybody)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("nearby: ask on %s: %w", i.Name, err))
		}
	}
	if len(errs) < len(all) {
		return nil
	}
	return errors.Join(errs...)
}
