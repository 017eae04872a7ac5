package main

import (
	"encoding"
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/invopop/jsonschema"
	"go.yaml.in/yaml/v3"

	"suffrage/fitness"
	"suffrage/internal/fleet/settings"
)

const (
	schemaDir = "../../docs/reference/schemas"
	// definitions is the schema that has each type once. The others refer to it.
	definitions = "definitions"
)

// TestSchemasAreCurrent compares the shipped schemas with the code. With -rewrite it writes them.
func TestSchemasAreCurrent(t *testing.T) {
	schemas := newOutputSchemas(t).all()
	schemas["suffrage.yaml"] = settingsSchema(t)
	if *rewrite {
		if err := os.RemoveAll(schemaDir); err != nil {
			t.Fatal(err)
		}
		if err := os.Mkdir(schemaDir, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	for name, schema := range schemas {
		schema.Version = jsonschema.Version
		data, err := json.MarshalIndent(schema, "", "  ")
		if err != nil {
			t.Fatal(err)
		}
		want, file := string(data)+"\n", filepath.Join(schemaDir, name+".json")
		if name != definitions {
			want = strings.ReplaceAll(want, `"#/$defs/`, `"`+definitions+`.json#/$defs/`)
		}
		if *rewrite {
			if err := os.WriteFile(file, []byte(want), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if contentOf(t, file) != want {
			t.Errorf("%s differs from the code. Run: go test ./cmd/suffrage -run TestSchemasAreCurrent -rewrite", file)
		}
	}
	if files, _ := os.ReadDir(schemaDir); len(files) != len(schemas) {
		t.Errorf("%s has %d files, want %d", schemaDir, len(files), len(schemas))
	}
}

// outputSchemas makes the schemas of what Suffrage writes. The comments in the code become their descriptions.
type outputSchemas struct {
	t         *testing.T
	reflector jsonschema.Reflector
	types     map[string]reflect.Type // by the name of their definition
	defined   jsonschema.Definitions
	constants map[string][]any // by "PACKAGE.TYPE"
}

func newOutputSchemas(t *testing.T) *outputSchemas {
	s := &outputSchemas{t: t, types: map[string]reflect.Type{}, defined: jsonschema.Definitions{}, constants: map[string][]any{}}
	// Later releases add keys, so unknown ones are valid.
	s.reflector = jsonschema.Reflector{Anonymous: true, AllowAdditionalProperties: true, Namer: s.name, Mapper: s.scalar}
	for _, dir := range []string{"fitness", "membership", "lease", "snapshots", "internal", "cmd"} {
		if err := s.reflector.AddGoComments("suffrage/cmd/suffrage", "../../"+dir, jsonschema.WithFullComment()); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

// all returns the schemas by name.
func (s *outputSchemas) all() map[string]*jsonschema.Schema {
	schemas := map[string]*jsonschema.Schema{}
	for command, values := range commandOutputs {
		schemas[schemaName(command)] = s.anyOf("suffrage "+command+" -o json", values...)
	}
	for name, output := range otherOutputs {
		schemas[name] = s.anyOf(output.title, output.value)
	}
	for name, schema := range s.defined {
		s.refine(schema, s.types[name])
	}
	schemas[definitions] = &jsonschema.Schema{Title: "The objects in Suffrage's JSON", Definitions: s.defined}
	return schemas
}

func (s *outputSchemas) anyOf(title string, values ...any) *jsonschema.Schema {
	schema := &jsonschema.Schema{}
	for _, value := range values {
		one := s.reflector.Reflect(value)
		maps.Copy(s.defined, one.Definitions)
		one.Version, one.Definitions = "", nil
		schema.AnyOf = append(schema.AnyOf, one)
	}
	if len(values) == 1 {
		schema = schema.AnyOf[0]
	}
	schema.Title = title
	return schema
}

// name returns the name of a type's definition.
func (s *outputSchemas) name(typ reflect.Type) string {
	if typ.Name() == "" {
		return ""
	}
	name := path.Base(typ.PkgPath()) + "." + typ.Name()
	if other := s.types[name]; other != nil && other != typ {
		s.t.Fatalf("two types are called %s", name)
	}
	s.types[name] = typ
	return name
}

// scalar returns the schema of a type that writes itself, or that has named values.
func (s *outputSchemas) scalar(typ reflect.Type) *jsonschema.Schema {
	switch {
	case typ == reflect.TypeFor[time.Time]():
		return nil
	case typ == reflect.TypeFor[fitness.Figure]():
		return &jsonschema.Schema{AnyOf: []*jsonschema.Schema{{Type: "number"}, {Const: "inf"}}}
	case typ == reflect.TypeFor[fitness.Duration]():
		return &jsonschema.Schema{Type: "string", Examples: []any{"3s"}}
	case typ.Implements(reflect.TypeFor[encoding.TextMarshaler]()), typ.Kind() == reflect.String:
		return &jsonschema.Schema{Type: "string", Examples: s.constantsOf(typ)}
	}
	return nil
}

// constantsOf returns the named values of a string type. They are no enum, because later releases add values.
func (s *outputSchemas) constantsOf(typ reflect.Type) []any {
	dir, isOurs := strings.CutPrefix(typ.PkgPath(), "suffrage/")
	key := typ.PkgPath() + "." + typ.Name()
	if values, known := s.constants[key]; known || !isOurs {
		return values
	}
	var values []any
	files, _ := filepath.Glob(filepath.Join("../..", dir, "*.go"))
	for _, name := range slices.DeleteFunc(files, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		if err != nil {
			s.t.Fatal(err)
		}
		for node := range ast.Preorder(file) {
			if value := stringConstant(node, typ.Name()); value != "" {
				values = append(values, value)
			}
		}
	}
	s.constants[key] = values
	return values
}

// stringConstant returns the value that a node declares with that type, or "".
func stringConstant(node ast.Node, typeName string) string {
	spec, ok := node.(*ast.ValueSpec)
	if !ok || len(spec.Values) != 1 {
		return ""
	}
	typ, _ := spec.Type.(*ast.Ident)
	literal, _ := spec.Values[0].(*ast.BasicLit)
	if typ == nil || literal == nil || typ.Name != typeName {
		return ""
	}
	value, _ := strconv.Unquote(literal.Value)
	return value
}

var goName = regexp.MustCompile(`\b[A-Z]\w*|\bnil\b`)

// refine allows null where encoding/json can write it, and puts keys in place of Go's names in the descriptions.
func (s *outputSchemas) refine(schema *jsonschema.Schema, typ reflect.Type) {
	if typ.Kind() != reflect.Struct {
		return
	}
	words := map[string]string{"nil": "absent"}
	var fields []reflect.StructField
	for _, field := range reflect.VisibleFields(typ) {
		if _, isKey := schema.Properties.Get(jsonKey(field)); isKey {
			fields, words[field.Name] = append(fields, field), "`"+jsonKey(field)+"`"
		}
	}
	delete(words, "ID")
	delete(words, "URL")
	reword := func(comment string) string {
		return goName.ReplaceAllStringFunc(strings.Join(strings.Fields(comment), " "), func(word string) string {
			if key, known := words[word]; known {
				return key
			}
			return word
		})
	}
	schema.Description = reword(schema.Description)
	above := ""
	for _, field := range fields {
		property, _ := schema.Properties.Get(jsonKey(field))
		description := reword(property.Description)
		if description == "" && strings.Contains(above, "`"+jsonKey(field)+"`") { // fields can share a comment
			description = above
		}
		kind := field.Type.Kind()
		canBeNil := kind == reflect.Pointer || kind == reflect.Slice || kind == reflect.Map
		if canBeNil && slices.Contains(schema.Required, jsonKey(field)) {
			property.Description = ""
			property = &jsonschema.Schema{AnyOf: []*jsonschema.Schema{property, {Type: "null"}}}
			schema.Properties.Set(jsonKey(field), property)
		}
		property.Description, above = description, description
	}
}

func jsonKey(field reflect.StructField) string {
	key, _, _ := strings.Cut(field.Tag.Get("json"), ",")
	return key
}

// settingsSchema returns the schema of suffrage.yaml. Its descriptions and defaults are those of `config example`.
func settingsSchema(t *testing.T) *jsonschema.Schema {
	anyOf := func(schemas ...*jsonschema.Schema) *jsonschema.Schema { return &jsonschema.Schema{AnyOf: schemas} }
	text := &jsonschema.Schema{Type: "string"}
	reflector := jsonschema.Reflector{Anonymous: true, DoNotReference: true, FieldNameTag: "yaml", RequiredFromJSONSchemaTags: true}
	reflector.KeyNamer = strings.ToLower
	reflector.Mapper = func(typ reflect.Type) *jsonschema.Schema {
		switch {
		case reflect.PointerTo(typ).Implements(reflect.TypeFor[encoding.TextUnmarshaler]()):
			return &jsonschema.Schema{Type: "string"}
		case typ == reflect.TypeFor[int64](): // a size
			return anyOf(&jsonschema.Schema{Type: "integer"}, text)
		}
		return nil
	}
	schema := reflector.Reflect(settings.Settings{})
	schema.Title = "The config file suffrage.yaml"
	var example yaml.Node
	if err := yaml.Unmarshal([]byte(settings.Example), &example); err != nil {
		t.Fatal(err)
	}
	describeSettings(t, schema, example.Content[0])

	address, _ := schema.Properties.Get("address")
	short := anyOf(address, text, &jsonschema.Schema{Type: "array", Items: text})
	short.Description, address.Description = address.Description, ""
	schema.Properties.Set("address", short)
	return schema
}

var commentMark = regexp.MustCompile(`(?m)^# ?`)

// describeSettings copies the comments and values of a section of the example into its schema.
func describeSettings(t *testing.T, schema *jsonschema.Schema, section *yaml.Node) {
	description := ""
	for pair := range slices.Chunk(section.Content, 2) {
		key, value := pair[0], pair[1]
		property, known := schema.Properties.Get(key.Value)
		if !known {
			t.Fatalf("line %d of the example has the unknown key %s", key.Line, key.Value)
		}
		if key.HeadComment != "" || property.Properties != nil { // else it shares the comment above
			description = commentMark.ReplaceAllString(key.HeadComment, "")
		}
		property.Description = description
		if property.Properties != nil {
			describeSettings(t, property, value)
		} else if key.Value == "host" {
			continue // the example's name is no default
		} else if err := value.Decode(&property.Default); err != nil {
			t.Fatal(err)
		}
	}
}
