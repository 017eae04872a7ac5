package main

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"suffrage/internal/config"
)

// login takes --user apart, and asks for the password where it is not there.
func login(c *cobra.Command, flag string) (user, password string, err error) {
	user, password, given := strings.Cut(flag, ":")
	if given || user == "" {
		return user, password, nil
	}
	if atTerminal(c) {
		fd := int(c.InOrStdin().(*os.File).Fd())
		state, err := term.GetState(fd)
		if err != nil {
			return "", "", err
		}
		defer term.Restore(fd, state)
		fmt.Fprintf(c.ErrOrStderr(), "Password of %s in etcd: ", user)
		defer fmt.Fprintln(c.ErrOrStderr())
		password = typing(c, func() string {
			b, _ := term.ReadPassword(fd)
			return string(b)
		})
	} else {
		password = line(c)
	}
	if err := c.Context().Err(); err != nil {
		return "", "", err
	}
	if password == "" {
		return "", "", config.Invalid(errors.New("--user: the password is missing: type it, send it to stdin, or use --user NAME:PASSWORD"))
	}
	return user, password, nil
}
