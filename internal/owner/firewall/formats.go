package firewall

import (
	"fmt"
	"io"
	"net/netip"
	"strings"

	"suffrage/internal/base/text"
)

// Formats write rules for one firewall each, by its name. Loading such a text replaces the rules of an earlier one.
var Formats = map[string]func(io.Writer, []Rule){"nftables": writeNftables, "ufw": writeUfw, "firewalld": writeFirewalld}

// Describe writes the rules for people.
func Describe(w io.Writer, rules []Rule) {
	for _, r := range rules {
		others := "leave all others to your own rules"
		if r.DropOthers {
			others = "drop all others"
		}
		fmt.Fprintf(w, "%d/%s: %s\n", r.Port, r.Protocol, r.Purpose)
		fmt.Fprintln(w, text.Wrap(80, "allow "+joinNetworks(r.From)+"; "+others, "  "))
	}
}

func joinNetworks(networks []netip.Prefix) string {
	var texts []string
	for _, network := range networks {
		if network.IsSingleIP() {
			texts = append(texts, network.Addr().String())
		} else {
			texts = append(texts, network.String())
		}
	}
	return strings.Join(texts, ", ")
}

const nftablesHead = `# Load this file with nft -f. It replaces the table "suffrage" in one step.
# If a table of your own drops these ports, copy the accept lines into it.
table inet suffrage
delete table inet suffrage
table inet suffrage {
	chain input {
		type filter hook input priority filter; policy accept;
		iif "lo" accept
`

func writeNftables(w io.Writer, rules []Rule) {
	fmt.Fprint(w, nftablesHead)
	for _, r := range rules {
		fmt.Fprintf(w, "\n\t\t# %s\n", r.Purpose)
		var v4, v6 []netip.Prefix
		for _, from := range r.From {
			if from.Addr().Is4() {
				v4 = append(v4, from)
			} else {
				v6 = append(v6, from)
			}
		}
		port := fmt.Sprintf("\t\t%s dport %d", r.Protocol, r.Port)
		if len(v4) > 0 {
			fmt.Fprintf(w, "%s ip saddr { %s } accept\n", port, joinNetworks(v4))
		}
		if len(v6) > 0 {
			fmt.Fprintf(w, "%s ip6 saddr { %s } accept\n", port, joinNetworks(v6))
		}
		if r.DropOthers {
			fmt.Fprintf(w, "%s drop\n", port)
		}
	}
	fmt.Fprint(w, "\t}\n}\n")
}

// ufwHead deletes the last rule first, so that no deny rule is ever left without the allow rules before it.
const ufwHead = `# Run this file with sh, as root. It replaces the rules with the comment "suffrage".
set -e
ufw show added | sed -n "s/^ufw \(.*\) comment 'suffrage'$/\1/p" | tac | xargs -r -L 1 ufw delete
`

func writeUfw(w io.Writer, rules []Rule) {
	fmt.Fprint(w, ufwHead)
	for _, r := range rules {
		fmt.Fprintf(w, "\n# %s\n", r.Purpose)
		for _, from := range r.From {
			fmt.Fprintf(w, "ufw allow from %s to any port %d proto %s comment suffrage\n", from, r.Port, r.Protocol)
		}
		if r.DropOthers {
			fmt.Fprintf(w, "ufw deny %d/%s comment suffrage\n", r.Port, r.Protocol)
		}
	}
}

// firewalldHead begins a policy. It applies before all zones, whereas a zone would take the hosts out of the owner's.
const firewalldHead = `<?xml version="1.0" encoding="utf-8"?>
<!-- Save this file as /etc/firewalld/policies/suffrage.xml, and reload firewalld. -->
<policy target="CONTINUE" priority="-100">
  <ingress-zone name="ANY"/>
  <egress-zone name="HOST"/>
`

func writeFirewalld(w io.Writer, rules []Rule) {
	fmt.Fprint(w, firewalldHead)
	for _, r := range rules {
		fmt.Fprintf(w, "\n  <!-- %s -->\n", r.Purpose)
		port := fmt.Sprintf(`<port port="%d" protocol="%s"/>`, r.Port, r.Protocol)
		for _, from := range r.From {
			family := "ipv6"
			if from.Addr().Is4() {
				family = "ipv4"
			}
			fmt.Fprintf(w, "  <rule family=%q><source address=%q/>%s<accept/></rule>\n", family, from, port)
		}
		if r.DropOthers {
			fmt.Fprintf(w, "  <rule priority=\"1\">%s<drop/></rule>\n", port) // with the same priority, a drop comes first
		}
	}
	fmt.Fprintln(w, "</policy>")
}
