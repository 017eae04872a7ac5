package membership

import "strings"

// runBy separates a chosen name from the user who ran the command. Both share the field By, because older
// versions reject a stored value with a new field.
const runBy = " (run by "

// ByUser returns the By of a change that a user makes under a chosen name: "ansible (run by anna@h1)". The
// name cannot bring another user with it.
func ByUser(name, user string) string {
	if name = chosenName(name); name == "" || name == user {
		return user
	}
	return name + runBy + user + ")"
}

// chosenName returns a By without the user who ran the command.
func chosenName(by string) string {
	name, _, _ := strings.Cut(by, runBy)
	return name
}

// BelongsTo reports whether the maintenance was begun under this name. Who ran the command does not count,
// so that a colleague can extend it with --by.
func (d Downtime) BelongsTo(by string) bool { return chosenName(d.By) == chosenName(by) }
