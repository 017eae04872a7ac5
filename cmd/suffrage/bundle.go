package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/datastore/bundle"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/standby"
	"suffrage/internal/owner/backupfile"
	"suffrage/internal/show/view"
	"suffrage/snapshots"
)

func newSnapshotKeyCmd() *cobra.Command {
	var fresh, seal bool
	var add, remove []string
	c := &cobra.Command{
		Use:   "key",
		Short: "Show or set the public keys for backup bundles",
		Long: `Bundles are encrypted with age, for the public keys on the host that saves them.
Without a flag this lists them. They never enter etcd, so add them on each voter.
A host with a key sends each scheduled snapshot away as a bundle.

--remove changes only this host, so run it on every host that has the key.
suffrage status names the hosts whose keys differ.

--new creates a key pair, keeps the public key and prints the private one, once.
Store that outside the fleet: without it no bundle can be restored. To keep it
off the hosts altogether, run age-keygen elsewhere and use --add.

If the output is a file, that file gets the mode 0600 first. Suffrage cannot
reach a file behind ssh, docker compose exec or a pipe, so use umask 077 there.

Exit codes: 0 done; 1 not done, with the reason; 2 wrong arguments or settings,
or not root.`,
		Example: `  sudo suffrage snapshot key --new > backup.key
  (umask 077 && ssh h1 sudo suffrage snapshot key --new > backup.key)
  sudo suffrage snapshot key --add age1…`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			changesKeys := fresh || len(add)+len(remove) > 0
			if (changesKeys || seal) && os.Geteuid() != 0 {
				return config.Invalid(errors.New("only root chooses who can read backups: put sudo before the command"))
			}
			s, err := settings.Load(configPath(c))
			if err != nil {
				return err
			}
			if seal {
				return backupfile.SealK3s(c.Context(), s)
			}
			if changesKeys {
				defer sealForNewKeys(c, s)
			}
			if fresh {
				return addNewKey(c, s, add, remove)
			}

			all, err := backupfile.ChangeRecipients(s, add, remove)
			if err != nil {
				return err
			}
			keys := view.BundleKeys{Public: append([]string{}, all...)} // never null
			return printResult(c, keys, func(w io.Writer) {
				if len(remove) > 0 {
					defer noteOtherKeys(c, s, len(all) > 0)
				}
				if len(all) == 0 {
					fmt.Fprintf(w, "%s has no key.%s\n", s.Host, backupfile.AdviseKey(c.Context(), s))
					return
				}
				fmt.Fprintln(w, strings.Join(all, "\n"))
			})
		},
	}
	c.Flags().BoolVar(&fresh, "new", false, "create a key pair, and print the private key")
	c.Flags().StringSliceVar(&add, "add", nil, "public key to add")
	c.Flags().StringSliceVar(&remove, "remove", nil, "public key to remove")
	c.Flags().BoolVar(&seal, "seal", false, "only encrypt K3s's token for the keys; "+standby.SealUnit+" runs this")
	c.Flags().Lookup("seal").Hidden = true
	return c
}

// sealForNewKeys gives the backups K3s's token at once. If that fails, the agent has it done later.
func sealForNewKeys(c *cobra.Command, s settings.Settings) {
	defer noteSlow(c, "Encrypting K3s's token for the backups")()
	if err := backupfile.SealK3s(c.Context(), s); err != nil {
		progressOf(c).Printf("%s", view.Wrap("note: Suffrage tries this again before the next backup: "+err.Error(), ""))
	}
}

// addNewKey makes a key pair. It delivers the private key before it stores the public one. Otherwise a full disk or a
// power cut would leave backups that nobody can open.
func addNewKey(c *cobra.Command, s settings.Settings, add, remove []string) error {
	private, public, err := bundle.NewKey()
	if err != nil {
		return err
	}
	add = append(add, public)
	all, err := backupfile.PlanRecipients(s, add, remove)
	if err != nil {
		return err
	}

	if err := makeAnswerPrivate(c); err != nil {
		return fmt.Errorf("%s has no new key: %w; run umask 077, and send the output to a new file", s.Host, err)
	}
	err = printResultf(c, view.BundleKeys{Private: private, Public: all}, "# public key: %s\n%s\n", public, private)
	if err == nil {
		err = syncAnswer(c)
	}
	if err != nil {
		return fmt.Errorf("%s has no new key: %w; send the output to another place", s.Host, err)
	}

	if _, err := backupfile.ChangeRecipients(s, add, remove); err != nil {
		return fmt.Errorf("%s does not use the printed key: %w", s.Host, err)
	}
	if wantsJSON(c) {
		return nil
	}

	fmt.Fprintf(c.ErrOrStderr(), "Store this private key outside the fleet. %s keeps only the public one,\n"+
		"and from now on sends each scheduled snapshot to another host.\nNext: %s\n",
		s.Host, advice.Sudo("suffrage snapshot save --bundle FILE"))
	if len(remove) > 0 {
		noteOtherKeys(c, s, true)
	}
	return nil
}

// noteOtherKeys says where a removed key may still be in use. It writes to stderr, because scripts read the keys
// from stdout.
func noteOtherKeys(c *cobra.Command, s settings.Settings, hasKey bool) {
	w := c.ErrOrStderr()
	fmt.Fprintf(w, "This changed only %s. Remove the key on the other hosts too, or a new\nvoter inherits it. ", s.Host)
	if !hasKey { // status compares only hosts with a key
		if hosts := backupfile.OtherHostsWithKeys(c.Context(), s.Path); len(hosts) > 0 {
			fmt.Fprintf(w, "These hosts still have a key: %s\n", strings.Join(hosts, ", "))
			return
		}
	}
	fmt.Fprintf(w, "To see whose keys differ: %s\n", advice.Run("suffrage status"))
}

func keyFlag(c *cobra.Command) {
	c.Flags().String("key", "", "file with the bundle's private key, or - for stdin (default: ask)")
}

// privateKey reads the key of a bundle from --key, or from the terminal without showing it.
func privateKey(c *cobra.Command) (bundle.Key, error) {
	in := c.InOrStdin()
	switch path := c.Flag("key").Value.String(); {
	case path != "" && path != "-":
		f, err := os.Open(path)
		if err != nil {
			return bundle.Key{}, config.Invalid(fmt.Errorf("--key: cannot open that file: %w", errors.Unwrap(err))) // the path may be the key itself
		}
		defer f.Close()
		in = f
	case atTerminal(c):
		fd := int(in.(*os.File).Fd())
		if state, err := term.GetState(fd); err == nil {
			defer term.Restore(fd, state) // also after Ctrl-C
		}
		fmt.Fprint(c.ErrOrStderr(), "Paste the private key (AGE-SECRET-KEY-…): ")
		in = bytes.NewBufferString(readUntilCancelled(c, func() string {
			typed, _ := term.ReadPassword(fd)
			return string(typed)
		}))
		fmt.Fprintln(c.ErrOrStderr())
	case path == "":
		return bundle.Key{}, config.Invalid(errors.New("a bundle needs its private key, and there is no terminal: add --key FILE"))
	}
	key, err := bundle.ReadKey(in)
	if err != nil {
		return key, config.Invalid(err)
	}
	return key, nil
}

func isBundle(path string) bool { return snapshots.KindOf(path) == snapshots.KindBundle }

// backupOpener keeps its temporary files in dir. It asks for the key at most once.
func backupOpener(c *cobra.Command, dir string) backupfile.Opener {
	return backupfile.Opener{Config: configPath(c), Progress: progressOf(c), Dir: dir, Key: sync.OnceValues(func() (bundle.Key, error) { return privateKey(c) })}
}
