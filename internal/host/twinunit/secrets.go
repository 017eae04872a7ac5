package twinunit

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// Everybody can read a unit. So the twin gets the secrets of the owner's unit from a file that only root can read.

var (
	// secretFlag is a flag of K3s's agent whose value is a secret.
	secretFlag = regexp.MustCompile(`^--?(t|token|vpn-auth)(=|$)`)
	// secretVariable matches NAME=VALUE if the name suggests a secret, or the value is a URL with a user.
	secretVariable = regexp.MustCompile(`(?i)^\w*(TOKEN|SECRET|PASS|KEY|AUTH|CREDENTIAL|DATASTORE_ENDPOINT)\w*=.|=.*://[^/]*@`)
)

// secrets are variables by name.
type secrets map[string]string

// findSecretVariables returns the secrets among a unit's Environment=.
func findSecretVariables(environment []string) secrets {
	found := secrets{}
	for _, assignment := range environment {
		if name, value, _ := strings.Cut(assignment, "="); secretVariable.MatchString(assignment) {
			found[name] = value
		}
	}
	return found
}

// hideInCommand adds the secrets of a command line, and returns that line with variables in their places.
func (s secrets) hideInCommand(command []string) []string {
	hidden := slices.Clone(command)
	for i, word := range command {
		flag, value := secretFlag.FindString(word), ""
		switch {
		case strings.HasSuffix(flag, "="):
			value = strings.TrimPrefix(word, flag)
		case flag != "" && i+1 < len(command):
			i, flag, value = i+1, "", command[i+1]
		}

		literal := strings.ReplaceAll(value, "$$", "")
		isVariable := strings.HasPrefix(value, "$") && strings.HasPrefix(literal, "$") || strings.Contains(literal, "${")
		if value != "" && !isVariable {
			name := fmt.Sprintf("SUFFRAGE_SECRET_%d", i)
			s[name], hidden[i] = strings.ReplaceAll(value, "$$", "$"), flag+"${"+name+"}"
		}
	}
	return hidden
}

// hideInVariables returns a value of Environment= without the secrets.
func (s secrets) hideInVariables(value string) string {
	return strings.Join(slices.DeleteFunc(rawWord.FindAllString(value, -1), func(word string) bool {
		_, isSecret := s[variableName(word)]
		return isSecret
	}), " ")
}

// variableName returns the name in a word of Environment=.
func variableName(word string) string {
	name, _, _ := strings.Cut(word, "=")
	return strings.Trim(name, `'"`)
}

// format returns the text for EnvironmentFile=. It is empty without secrets.
func (s secrets) format() (text string) {
	escape := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "$", `\$`, "`", "\\`")
	for _, name := range slices.Sorted(maps.Keys(s)) {
		text += name + `="` + escape.Replace(s[name]) + "\"\n"
	}
	return text
}

var (
	secretLine   = regexp.MustCompile(`(?s)(\w+)="((?:\\.|[^"\\])*)"\n`)
	secretEscape = regexp.MustCompile(`\\(.)`)
)

// parseSecrets is the reverse of format.
func parseSecrets(text string) secrets {
	s := secrets{}
	for _, line := range secretLine.FindAllStringSubmatch(text, -1) {
		s[line[1]] = secretEscape.ReplaceAllString(line[2], "$1")
	}
	return s
}
