package writehold

import (
	"errors"
	"fmt"
	"net/netip"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// table is Suffrage's own table of nftables. It drops nothing while its set is empty:
//
//	table inet suffrage-hold {
//		flags owner
//		set ports { type inet_service; flags timeout }
//		chain output {
//			type filter hook output priority raw
//			ip daddr 127.0.0.1 tcp dport @ports tcp flags psh drop
//			ip6 daddr ::1 tcp dport @ports tcp flags psh drop
//		}
//	}
//
// Only data have the flag PSH, so acknowledgements pass. A packet that is dropped on its way out counts as not sent. TCP then
// tries again as soon as anything else happens on the connection, and not only when its timer ends.
type table struct {
	conn  *nftables.Conn
	ports *nftables.Set
}

// Where the rules read a packet's headers.
const (
	ipv4Destination, ipv6Destination = 16, 24
	tcpDestination, tcpFlags         = 2, 13
	flagPSH                          = 0x08
)

// createTable needs CAP_NET_ADMIN, and Linux 5.12 for a table that belongs to its connection.
func createTable() (*table, error) {
	conn, err := nftables.New(nftables.AsLasting())
	if err != nil {
		return nil, fmt.Errorf("connect to nftables: %w", err)
	}
	own := conn.CreateTable(&nftables.Table{Family: nftables.TableFamilyINet, Name: "suffrage-hold", Flags: nftables.TableFlagOwner})
	t := &table{conn, &nftables.Set{Table: own, Name: "ports", KeyType: nftables.TypeInetService, HasTimeout: true}}
	err = conn.AddSet(t.ports, nil)
	output := conn.AddChain(&nftables.Chain{
		Table: own, Name: "output", Type: nftables.ChainTypeFilter, Hooknum: nftables.ChainHookOutput, Priority: nftables.ChainPriorityRaw,
	})
	conn.AddRule(&nftables.Rule{Table: own, Chain: output, Exprs: t.dropDataTo(unix.NFPROTO_IPV4, ipv4Destination, "127.0.0.1")})
	conn.AddRule(&nftables.Rule{Table: own, Chain: output, Exprs: t.dropDataTo(unix.NFPROTO_IPV6, ipv6Destination, "::1")})
	if err := errors.Join(err, conn.Flush()); err != nil {
		return nil, errors.Join(fmt.Errorf("create a table of nftables, which needs Linux 5.12: %w", err), t.remove())
	}
	return t, nil
}

// dropDataTo returns the rule for one address. offset is where its family's header has the destination.
func (t *table) dropDataTo(family byte, offset uint32, address string) []expr.Any {
	const register = 1
	load := func(base expr.PayloadBase, offset uint32, length int) expr.Any {
		return &expr.Payload{DestRegister: register, Base: base, Offset: offset, Len: uint32(length)}
	}
	equals := func(data ...byte) expr.Any { return &expr.Cmp{Register: register, Op: expr.CmpOpEq, Data: data} }
	destination := netip.MustParseAddr(address).AsSlice()
	return []expr.Any{
		&expr.Meta{Register: register, Key: expr.MetaKeyNFPROTO}, equals(family),
		load(expr.PayloadBaseNetworkHeader, offset, len(destination)), equals(destination...),

		&expr.Meta{Register: register, Key: expr.MetaKeyL4PROTO}, equals(unix.IPPROTO_TCP),
		load(expr.PayloadBaseTransportHeader, tcpDestination, 2),
		&expr.Lookup{SourceRegister: register, SetName: t.ports.Name, SetID: t.ports.ID},

		load(expr.PayloadBaseTransportHeader, tcpFlags, 1),
		&expr.Bitwise{SourceRegister: register, DestRegister: register, Len: 1, Mask: []byte{flagPSH}, Xor: []byte{0}}, equals(flagPSH),

		&expr.Verdict{Kind: expr.VerdictDrop},
	}
}

// hold adds the client port to the set. The kernel ignores it once the limit has passed.
func (t *table) hold(limit time.Duration) error {
	port := nftables.SetElement{Key: binaryutil.BigEndian.PutUint16(ClientPort), Timeout: limit}
	if err := errors.Join(t.conn.SetAddElements(t.ports, []nftables.SetElement{port}), t.conn.Flush()); err != nil {
		return fmt.Errorf("add the port to the table of nftables: %w", err)
	}
	return nil
}

// remove ends a hold, because the kernel deletes the table with its connection.
func (t *table) remove() error { return t.conn.CloseLasting() }
