package firewall

import (
	"fmt"
	"io"
	"net/netip"
	"slices"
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
		texts = append(texts, formatNetwork(network))
	}
	return strings.Join(texts, ", ")
}

func formatNetwork(network netip.Prefix) string {
	if network.IsSingleIP() {
		return network.Addr().String()
	}
	return network.String()
}

const nftablesHead = `# Load this file with nft -f. It replaces the table "suffrage" in one step.
# If a table of your own drops these ports, copy the accept lines into it.
# Do not enable nftables.service for it: that flushes the rules of K3s and
# Docker. docs/2-install/firewall.md has a unit that loads only this file.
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

// ufwHead begins a script that never takes a port from a host that needs it, wherever it is interrupted.
//
// ufw keeps one rule for each source and port. Adding a second one overwrites the first in its place, even if that is
// the owner's. Prepending skips it instead.
const ufwHead = `# Run this file with sh, as root. It replaces the rules with the comment
# "suffrage". It changes no other rule, and does not enable ufw.
set -e
added=$(ufw show added)
wanted=

earlier() {
	printf '%s\n' "$added" | sed -n "s/^ufw \($1 .*\) comment 'suffrage'$/\1/p"
}
allow() {
	ufw prepend allow "$@" comment suffrage
	wanted="$wanted,allow $*,"
}
delete_unwanted() {
	earlier "$1" | while read -r rule; do
		case $wanted in *",$rule,"*) ;; *) ufw delete $rule ;; esac
	done
}
deny_others() {
	if printf '%s\n' "$added" | grep -v " comment 'suffrage'$" |
		grep -E "^ufw [a-z]+( log| log-all)? $1( |$)"; then
		echo "This rule of yours stays, and decides who else reaches $1."
	else
		ufw deny "$1" comment suffrage
	fi
}

# An earlier deny rule may stand before an allow rule.
delete_unwanted deny
`

func writeUfw(w io.Writer, rules []Rule) {
	fmt.Fprintf(w, "%s", ufwHead)
	for _, r := range rules {
		fmt.Fprintf(w, "\n# %s\n", r.Purpose)
		for _, from := range r.From {
			// As "ufw show added" prints it, because delete_unwanted compares the two.
			fmt.Fprintf(w, "allow from %s to any port %d proto %s\n", formatNetwork(from), r.Port, r.Protocol)
		}
		if r.DropOthers {
			fmt.Fprintf(w, "deny_others %d/%s\n", r.Port, r.Protocol)
		}
	}
	if !slices.ContainsFunc(rules, func(r Rule) bool { return r.incomplete }) {
		fmt.Fprint(w, "\ndelete_unwanted allow\n")
	}
}

// firewalldHead begins a policy. It applies before all zones, whereas a zone would take the hosts out of the owner's.
const firewalldHead = `<?xml version="1.0" encoding="utf-8"?>
<!-- Save this file as /etc/firewalld/policies/suffrage.xml, and reload
     firewalld. A reload drops each rule that is not permanent. -->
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
