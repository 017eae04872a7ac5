package compose

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v3"
)

// K3s's variables that decide where its data are.
const (
	dataDirVariable = "K3S_DATA_DIR"
	configVariable  = "K3S_CONFIG_FILE"
)

// list is a value that Compose takes as one item or as a list. A later file adds to it.
type list[T any] []T

func (l *list[T]) UnmarshalYAML(n *yaml.Node) error {
	if n.Kind != yaml.SequenceNode {
		n = &yaml.Node{Kind: yaml.SequenceNode, Content: []*yaml.Node{n}}
	}
	var more []T
	err := n.Decode(&more)
	*l = append(*l, more...)
	return err
}

// variables are a service's environment, which Compose takes as a map or a list. A later file adds to them. A name
// without a value gets one from the owner's shell, so it stands for ${NAME}.
type variables map[string]string

func (v *variables) UnmarshalYAML(n *yaml.Node) error {
	given := map[string]*string{}
	var items []string
	if n.Decode(&items) != nil {
		if err := n.Decode(&given); err != nil {
			return err
		}
	}
	for _, item := range items {
		name, value, hasValue := strings.Cut(item, "=")
		if given[name] = nil; hasValue {
			given[name] = &value
		}
	}
	if *v == nil {
		*v = variables{}
	}
	for name, value := range given {
		if (*v)[name] = "${" + name + "}"; value != nil {
			(*v)[name] = *value
		}
	}
	return nil
}

// variableFile is an item of a service's env_file.
type variableFile struct {
	Path     string
	Required *bool
}

func (f *variableFile) UnmarshalYAML(n *yaml.Node) error {
	if n.Kind == yaml.ScalarNode {
		return n.Decode(&f.Path)
	}
	type longForm variableFile
	return n.Decode((*longForm)(f))
}

// assignment is a line of such a file that sets a variable of K3s or Tailscale.
var assignment = regexp.MustCompile(`(?m)^[ \t]*(?:export[ \t]+)?((?:K3S|TS)_\w+)[ \t]*[=:][ \t]*("[^"]*"|'[^']*'|\S*)`)

// readEnvironment returns the variables of K3s and Tailscale in a service. unread is the error for a file that may have more.
func (p *project) readEnvironment(s service) (env variables, unread error) {
	env = variables{}
	for _, f := range s.EnvFiles {
		content, err := []byte(nil), errors.New("it is outside the project's folder")
		if filepath.IsLocal(p.relative(f.Path)) {
			content, err = p.read(f.Path)
		}
		if isOptional := f.Required != nil && !*f.Required; err != nil && !(isOptional && errors.Is(err, fs.ErrNotExist)) {
			unread = fmt.Errorf("cannot read its env_file %.80s: %w", f.Path, err)
		}
		for _, match := range assignment.FindAllStringSubmatch(string(content), -1) {
			env[match[1]] = strings.Trim(match[2], `"'`)
		}
	}
	maps.Copy(env, s.Environment)
	return env, unread
}
