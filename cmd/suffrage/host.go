package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/user"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"suffrage/internal/config"
	"suffrage/internal/fleet"
	"suffrage/internal/settings"
	"suffrage/internal/view"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

func newHostCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "host",
		Short: "Say which hosts may hold a vote, and which may never lose it",
		Long: `Marks are kept in etcd with who set them, when and why. They move nothing by
themselves:
  eligible    may be given a vote, and may lose it
  ineligible  may not be given one; if it votes, it may be moved
  pinned      may never lose its vote automatically
  witness     votes, leads etcd only if nobody else can, and may be slow
A voter that was never marked is unmanaged: reported, never moved. With
controller.lease_store: kubernetes annotations on Nodes count too, and the more
careful mark wins: docs/kubernetes.md.`,
		Example: `  suffrage host list
  suffrage host eligible h4 --reason "wired, SSD"
  suffrage host pin h1`,
	}
	c.AddCommand(newHostListCmd(), newHostInviteCmd(), newHostPendingCmd(), newHostAdmitCmd(), newHostCancelCmd(), newHostRemoveCmd(), newHostDownCmd(), newHostUpCmd(), newHostRebootCmd())
	for _, m := range markings {
		c.AddCommand(newMarkCmd(m))
	}
	return c
}

// marking is one word of the owner on a host.
type marking struct {
	verb, short string
	set         func(*membership.Mark, membership.Say)
}

var markings = []marking{
	{"eligible", "Allow the host a vote", func(m *membership.Mark, s membership.Say) { s.Value = true; m.Eligible = &s }},
	{"ineligible", "Do not allow the host a vote", func(m *membership.Mark, s membership.Say) { m.Eligible = &s }},
	{"pin", "Never take the host's vote automatically", func(m *membership.Mark, s membership.Say) { s.Value = true; m.Pinned = &s }},
	{"witness", "Let the host vote, and lead only if nobody else can", func(m *membership.Mark, s membership.Say) { s.Value = true; m.Witness = &s }},
	{"unwitness", "Allow the host to lead, and judge its speed", func(m *membership.Mark, s membership.Say) { m.Witness = &s }},
	{"unpin", "Allow the host's vote to be taken", func(m *membership.Mark, s membership.Say) { m.Pinned = &s }},
}

// setMark writes one word on a host down, and gives all that are said of it then.
func setMark(ctx context.Context, f *fleet.Client, host string, m marking, say membership.Say) (membership.Mark, error) {
	return etcd.UpdateMark(ctx, f.KV, host, func(there membership.Mark) (membership.Mark, error) {
		m.set(&there, say)
		return there, nil
	})
}

// withNode is a host's mark with what its Node says of it, and a note where that makes
// it another one: what is said here does not take an annotation back.
func withNode(ctx context.Context, f *fleet.Client, host string, said membership.Mark) (both membership.Mark, note string, err error) {
	if f.Nodes == nil {
		return said, "", nil
	}
	on, err := f.Nodes.Look(ctx)
	if err != nil {
		return said, "", fmt.Errorf("what its Node says cannot be read: %w", f.Explain(err))
	}
	if both = said.And(on.Marks[host]); both.Word() != said.Word() {
		note = fmt.Sprintf("its Node has annotations too, and with them it is %s: kubectl describe node %s", both.Word(), host)
	}
	return both, note, nil
}

func newHostListCmd() *cobra.Command {
	return &cobra.Command{
		Use:     "list",
		Short:   "All hosts of the roster with their marks",
		Example: "  suffrage host list",
		Args:    cobra.NoArgs,
		RunE: withFleet(func(c *cobra.Command, f *fleet.Client, _ []string) error {
			ctx, cancel := f.WithTimeout(c.Context())
			defer cancel()
			look, err := fleet.ReadMarks(ctx, f.KV, f.Nodes)
			if err != nil {
				return f.Explain(err)
			}
			marks := []view.HostMark{}
			for _, h := range f.Roster().Hosts() {
				marks = append(marks, view.NewHostMark(f, h.Name, look.Marks[h.Name]))
			}
			return printResult(c, marks, func(w io.Writer) { view.PrintMarks(w, marks) })
		}),
	}
}

func newMarkCmd(m marking) *cobra.Command {
	c := &cobra.Command{
		Use:               m.verb + " HOST",
		Short:             m.short,
		Example:           fmt.Sprintf("  suffrage host %s h4 --reason \"new SSD\"", m.verb),
		Args:              exactly("HOST"),
		ValidArgsFunction: completeHosts,
		RunE: func(c *cobra.Command, args []string) error {
			return saying(c, args, func(f *fleet.Client, s said) error {
				say := membership.Say{By: s.By, At: s.At, Reason: s.Reason}
				ctx, cancel := f.WithTimeout(c.Context())
				defer cancel()
				mark, err := setMark(ctx, f, args[0], m, say)
				if err != nil {
					return f.Explain(err)
				}
				if wantsJSON(c) {
					h, _ := f.Roster().ByName(args[0])
					return view.WriteJSON(c.OutOrStdout(), view.HostMark{Host: h.Name, Address: h.Address.String(), Mark: mark, Word: mark.Word()})
				}
				fmt.Fprintf(c.OutOrStdout(), "%s is %s, set by %s\n", args[0], mark, say.By)
				// The mark is stored, also if the API server does not answer.
				_, note, err := withNode(ctx, f, args[0], mark)
				if err != nil {
					fmt.Fprintln(c.ErrOrStderr(), err)
				} else if note != "" {
					fmt.Fprintln(c.OutOrStdout(), note)
				}
				return nil
			})
		},
	}
	sayFlags(c)
	return c
}

// caller is the person behind sudo where there is one.
func caller() string {
	name := os.Getenv("SUDO_USER")
	if name == "" {
		if u, err := user.Current(); err == nil {
			name = u.Username
		}
	}
	host, _ := os.Hostname()
	return name + "@" + host
}

// maxText bounds what a person says in a mark, in bytes.
const maxText = 500

// oneLine makes ordinary text fit for the tables and terminals that show it later: any space
// becomes a plain one, and marks that nobody sees go, such as those within an emoji.
func oneLine(text string) (string, error) {
	if !utf8.ValidString(text) {
		return "", errors.New("this text is not UTF-8; type it in a terminal that uses UTF-8")
	}
	text = strings.Map(func(r rune) rune {
		switch {
		case unicode.Is(unicode.Zs, r):
			return ' '
		case unicode.Is(unicode.Cf, r):
			return -1
		}
		return r
	}, text)
	if len(text) > maxText {
		return "", fmt.Errorf("found %d bytes; allowed: at most %d", len(text), maxText)
	}
	for _, r := range text {
		if !unicode.IsPrint(r) {
			return "", fmt.Errorf("found %q; allowed: one line of printable text", r)
		}
	}
	return text, nil
}

// exactly takes the arguments that are named, no more and no fewer.
func exactly(names ...string) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		if len(args) == len(names) {
			return nil
		}
		return config.Invalid(fmt.Errorf("wrong number of arguments; usage: %s", c.UseLine()))
	}
}

// completeHosts completes host names from the roster of this host.
func completeHosts(c *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
	_, _, roster, err := settings.LoadHost(configPath(c))
	if err != nil || len(args) > 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	var names []string
	for _, h := range roster.Hosts() {
		names = append(names, h.Name)
	}
	return names, cobra.ShellCompDirectiveNoFileComp
}
