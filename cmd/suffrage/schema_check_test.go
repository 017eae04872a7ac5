package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"

	"suffrage/internal/daemon/page/pagetest"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/show/view"
	"suffrage/membership/timeline"
)

// shippedSchemas compiles the schemas. Tests change the working directory, so it finds them at the start.
var shippedSchemas = func() func() (map[string]*jsonschema.Schema, error) {
	dir, err := filepath.Abs(schemaDir)
	return sync.OnceValues(func() (map[string]*jsonschema.Schema, error) {
		if err != nil {
			return nil, err
		}
		compiler := jsonschema.NewCompiler()
		compiler.UseLoader(closedSchemas{})
		schemas := map[string]*jsonschema.Schema{}
		files, _ := filepath.Glob(filepath.Join(dir, "*.json"))
		for _, file := range files {
			if schemas[strings.TrimSuffix(filepath.Base(file), ".json")], err = compiler.Compile(file); err != nil {
				return nil, err
			}
		}
		return schemas, nil
	})
}()

// closedSchemas loads schemas that refuse unknown keys. So a key that a schema lacks fails a test.
type closedSchemas struct{ jsonschema.FileLoader }

func (l closedSchemas) Load(url string) (any, error) {
	schema, err := l.FileLoader.Load(url)
	closeObjects(schema)
	return schema, err
}

func closeObjects(node any) {
	switch node := node.(type) {
	case []any:
		for _, item := range node {
			closeObjects(item)
		}
	case map[string]any:
		for _, value := range node {
			closeObjects(value)
		}
		if node["type"] == "object" && node["properties"] != nil {
			node["additionalProperties"] = false
		}
	}
}

// validateJSON returns an error unless each value in data fits one of the named schemas.
func validateJSON(data []byte, names ...string) error {
	schemas, err := shippedSchemas()
	if err != nil {
		return err
	}
	values := json.NewDecoder(bytes.NewReader(data))
	values.UseNumber()
	for {
		var value any
		if err := values.Decode(&value); err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		var errs []error
		for _, name := range names {
			if schemas[name] == nil {
				return fmt.Errorf("there is no schema %s.json", name)
			}
			errs = append(errs, schemas[name].Validate(value))
		}
		if !slices.Contains(errs, nil) {
			return errors.Join(errs...)
		}
	}
}

// asksForJSON reports whether a command line has -o json.
func asksForJSON(args []string) bool {
	line := " " + strings.Join(args, " ") + " "
	return strings.Contains(line, " -o json ") && !strings.Contains(line, " --help ")
}

// validateOutput checks what a command line has printed against the schema of its command.
func validateOutput(args []string, code int, output []byte) error {
	c, _, err := newRoot().Find(args)
	if err != nil || len(output) == 0 {
		return nil
	}
	names := []string{schemaName(strings.TrimPrefix(c.CommandPath(), "suffrage "))}
	if code != exitOK {
		names = append(names, "plan") // a refusal is a decision
	}
	return validateJSON(output, names...)
}

func TestEveryCommandHasASchema(t *testing.T) {
	services := []string{"address", "agent", "controller", "member", "container k3s", "container services"}
	withoutJSON := slices.Concat(services, oneForm, []string{"help", "completion"})
	commands := map[string]bool{}
	var visit func(*cobra.Command)
	visit = func(parent *cobra.Command) {
		for _, c := range parent.Commands() {
			name := strings.TrimPrefix(c.CommandPath(), "suffrage ")
			if commands[name] = true; c.Hidden || slices.Contains(withoutJSON, name) {
				continue
			}
			if visit(c); !c.HasAvailableSubCommands() && c.Runnable() && commandOutputs[name] == nil {
				t.Errorf("commandOutputs lacks %s", name)
			}
		}
	}
	visit(newRoot())
	for name := range commandOutputs {
		if !commands[name] {
			t.Errorf("commandOutputs has the unknown command %s", name)
		}
	}
}

func TestSchemasRefuseOtherOutput(t *testing.T) {
	for _, output := range []string{`{}`, `[]`, `{"path": 1}`, `{"path": "a", "more": 1}`, `{"path": "a"} {}`, `wrote a`} {
		if validateJSON([]byte(output), "container-install") == nil {
			t.Errorf("%s is valid", output)
		}
	}
}

func TestSettingsFitTheirSchema(t *testing.T) {
	for file, isValid := range map[string]bool{
		settings.Example:              true,
		"address: 192.168.50.10/24":   true,
		"member: {quota: 4GiB}":       true,
		"controller: {mdoe: active}":  false,
		"controller: {target: [3]}":   false,
		"address: {interfase: wlan0}": false,
	} {
		var value any
		if err := yaml.Unmarshal([]byte(file), &value); err != nil {
			t.Fatal(err)
		}
		data, err := json.Marshal(value)
		if err != nil {
			t.Fatal(err)
		}
		if err := validateJSON(data, "suffrage.yaml"); (err == nil) != isValid {
			t.Errorf("%.40s: want valid %v, got %v", file, isValid, err)
		}
	}
}

func TestModelFleetsFitTheirSchemas(t *testing.T) {
	now := time.Date(2026, 3, 3, 12, 0, 0, 0, time.UTC)
	for name, model := range pagetest.States {
		l := model.Look(now)
		outputs := map[string][]byte{
			"api-fleet": []byte(serveState(t, l, "/v1/fleet")), "api-host": []byte(serveState(t, l, "/v1/hosts/h1")),
		}
		for schema, value := range map[string]any{
			"inputs": l.Inputs, "plan": l.Decision, "timeline": timeline.MomentOf(l.Inputs, l.Decision),
			"status": view.NewStatus(settings.Default(), l),
		} {
			data, err := json.Marshal(value)
			if err != nil {
				t.Fatal(err)
			}
			outputs[schema] = data
		}
		for schema, data := range outputs {
			if err := validateJSON(data, schema); err != nil {
				t.Errorf("%s, %s: %v", name, schema, err)
			}
		}
	}
}

func TestRecordedInputsFitTheirSchema(t *testing.T) {
	files, _ := filepath.Glob("../../mesh-tests/formats/testdata/stored/*/data/decisions/*.inputs.json")
	if len(files) == 0 {
		t.Fatal("there are no recorded inputs")
	}
	for _, file := range files {
		data, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if err := validateJSON(data, "inputs"); err != nil {
			t.Errorf("%s: %v", file, err)
		}
	}
}
