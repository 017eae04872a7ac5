// Package drastictest finds drastic advice by its words, so that a test notices a step that lacks its risk.
package drastictest

import (
	"regexp"

	"suffrage/internal/base/advice"
)

var drasticWords = regexp.MustCompile(`(?i)suffrage (cluster reset|authority reset|remove-dead|host (replace|remove)|init --from)|` +
	`etcdctl .*member remove|--cluster-reset|\b(rm|mv) [^;]*(server/db|replaced|former)|` +
	`\b(reset the cluster|restore (a|the|from)|empty datastore|wipe)\b|\bmove [^.;]*(datastore|data directory|server/db)[^.;]* aside`)

// Find returns the first words of a text that advise a drastic step, or "".
func Find(text string) string { return drasticWords.FindString(text) }

// FindUnmarked is Find for the steps that have no risk.
func FindUnmarked(next advice.Text) string {
	gentle, _ := next.SplitDrastic()
	return Find(gentle.Plain())
}
