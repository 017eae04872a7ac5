package main

import (
	"encoding"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/identity"
	"suffrage/internal/daemon/page"
	"suffrage/internal/datastore/founding"
	"suffrage/internal/host/compose"
	"suffrage/internal/owner/firewall"
	"suffrage/internal/service/admission"
	"suffrage/internal/show/observe"
	"suffrage/internal/show/report"
	"suffrage/internal/show/support"
	"suffrage/internal/show/view"
	"suffrage/internal/show/view/dbview"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/membership/rollout"
	"suffrage/membership/timeline"
	"suffrage/snapshots"
)

// answers are what the program gives as JSON, each with a value of its type, or with the keys
// of a form that has no type.
var answers = []struct {
	who   string
	value any
}{
	{"`DIR/*.inputs.json`", membership.Inputs{}},
	{"`DIR/*.timeline.jsonl`, a line", timeline.Moment{}},
	{"web UI: `/v1/fleet`", page.Model{}},
	{"web UI: `/v1/hosts/NAME`", page.HostModel{}},
	{"controller: `/decision`", membership.Decision{}},
	{"`authority replace`", admission.Replacement{}},
	{"`client add`", dbview.ClientAdded{}},
	{"`client list`", dbview.ClientList{}},
	{"`client remove`", etcd.Client{}},
	{"`cluster accept`", "`cluster_id`, `voters` (IDs)"},
	{"`cluster adopt`, `release`", dbview.MoveResult{}},
	{"`cluster cancel-downgrade`", "`cluster_version`"},
	{"`cluster create`, `reset`", founding.Plan{}},
	{"`cluster readdress`", "`members` (ID to new peer URL)"},
	{"`config check`", view.ConfigCheck{}},
	{"`config set`, `unset`; `snapshot import-s3`", view.SettingsChanged{}},
	{"`config show`", view.SharedSettings{}},
	{"`container install`", "`path`"},
	{"`container service`", "`services`"},
	{"`container setup`", compose.Result{}},
	{"`db defrag`, `rollout`", rollout.Rollout{}},
	{"`db repair`", dbview.Repair{}},
	{"`db status`", dbview.Database{}},
	{"`demo --until led`", DemoLed{}},
	{"`demo --until swap`", DemoSwap{}},
	{"`explain`", view.Explanation{}},
	{"`history`", []etcd.HistoryEntry{}},
	{"`host admit`", identity.RosterHost{}},
	{"`host cancel`, `remove`", admission.OwnerRequest{}},
	{"`host down`", view.HostDown{}},
	{"`host up`, `reboot`", view.HostUp{}},
	{"`host eligible`, `ineligible`, `pin`, `unpin`, `witness`, `unwitness`; `clear-quarantine`", view.HostMark{}},
	{"`host firewall`", []firewall.Rule{}},
	{"`host invite`", admission.Invited{}},
	{"`host list`; the marking commands with several hosts", []view.HostMark{}},
	{"`host pending`", admission.Open{}},
	{"`identity ca init`", "`certificate_file`, `key` (path), `not_after`"},
	{"`identity check`", checkedCertificate{}},
	{"`identity datastore`", "`host`, `certificate_file`, `key` (path), `ca`, `not_after`"},
	{"`identity init`, `show`", shownIdentity{}},
	{"`identity request`", "`host`, `address`, `fingerprint`, `request` (PEM)"},
	{"`identity sign`", "`host`, `not_after`, `certificate` (PEM)"},
	{"`init`", view.InitResult{}},
	{"`init --from`; `cluster reset` as root", view.RestoreResult{}},
	{"`join`", view.JoinResult{}},
	{"`join` without an address", []view.NearbyFleet{}},
	{"`lead`", membership.LeaderMove{}},
	{"`mode`", view.Mode{}},
	{"`notify test`", []view.NotifyResult{}},
	{"`observe`", observe.Report{}},
	{"`operations list`", []view.OperationRecord{}},
	{"`operations show`, `operations retry`, `operations undo`", view.OperationRecord{}},
	{"`operations stop`", membership.Stop{}},
	{"`operations withdraw`", "`host`, `asked_for` (false)"},
	{"`pause`, `resume`", view.Pause{}},
	{"`plan`, `decide`, `demo --until decision`, `demo --until steady`", membership.Decision{}},
	{"`qualify`", []view.Qualified{}},
	{"`replay`, a line", Replayed{}},
	{"`report`", report.Report{}},
	{"`report --support`", support.Archive{}},
	{"`snapshot key`", view.BundleKeys{}},
	{"`snapshot backup`", view.Backup{}},
	{"`snapshot list`", []snapshots.File{}},
	{"`snapshot restore`", snapshots.Restored{}},
	{"`snapshot save`", view.SavedSnapshot{}},
	{"`snapshot verify`", view.Verified{}},
	{"`standby check`", view.StandbyCheck{}},
	{"`standby prepare`, `remove`", view.StandbyDone{}},
	{"`status`", view.Status{}},
	{"`swap`, `regrade`, `remove-dead`", view.OperationRecord{}},
	{"`target`", view.Target{}},
	{"`version`", VersionOutput{}},
	{"`versions`", view.Versions{}},
}

const formsIntro = `# JSON schemas

<!-- Written by go test ./cmd/suffrage -run TestFormsPage -rewrite; change the comments in the code, not this page. -->

What ` + "`-o json`" + ` and the recorded files have. [json.md](json.md#json) has the rules for all of them.

| source | schema |
| --- | --- |
`

// docs/reference/forms.md has every key with the comment of its field:
// go test ./cmd/suffrage -run TestFormsPage -rewrite
func TestFormsPage(t *testing.T) {
	f := forms{t: t, comments: map[string]string{}, values: map[string][]string{}, titles: map[string]reflect.Type{}, parsed: map[string]bool{}}
	var top strings.Builder
	top.WriteString(formsIntro)
	for _, a := range answers {
		form, is := a.value.(string)
		if !is {
			form = f.kind(reflect.TypeOf(a.value))
		}
		fmt.Fprintf(&top, "| %s | %s |\n", a.who, form)
		for len(f.todo) > 0 {
			typ := f.todo[0]
			f.todo = f.todo[1:]
			f.table(typ)
		}
	}
	got := top.String() + f.b.String()
	const file = "../../docs/reference/forms.md"
	if *rewrite {
		if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if contentOf(t, file) != got {
		t.Errorf("%s is not what the code says: go test ./cmd/suffrage -run TestFormsPage -rewrite", file)
	}
}

// forms writes a table for each struct: its keys, their types and their comments.
type forms struct {
	t        *testing.T
	parsed   map[string]bool     // packages
	comments map[string]string   // by "package.Type" and "package.Type.Field"
	values   map[string][]string // the constants of a type
	titles   map[string]reflect.Type
	todo     []reflect.Type
	b        strings.Builder
}

// parse takes in the comments and constants of a package.
func (f *forms) parse(pkg string) {
	if f.parsed[pkg] {
		return
	}
	f.parsed[pkg] = true
	files, err := filepath.Glob(filepath.Join("../..", strings.TrimPrefix(pkg, "suffrage"), "*.go"))
	if err != nil || len(files) == 0 {
		f.t.Fatalf("package %s: %v", pkg, err)
	}
	for _, name := range files {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ParseComments)
		if err != nil {
			f.t.Fatal(err)
		}
		ast.Inspect(file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.GenDecl:
				for _, s := range n.Specs {
					if s, ok := s.(*ast.TypeSpec); ok && len(n.Specs) == 1 {
						f.comments[pkg+"."+s.Name.Name] = n.Doc.Text()
					}
				}
			case *ast.TypeSpec:
				if s, ok := n.Type.(*ast.StructType); ok {
					for _, field := range s.Fields.List {
						for _, name := range field.Names {
							f.comments[pkg+"."+n.Name.Name+"."+name.Name] = field.Doc.Text() + field.Comment.Text()
						}
					}
				}
			case *ast.ValueSpec:
				if typ, ok := n.Type.(*ast.Ident); ok && len(n.Values) == 1 {
					if v, ok := n.Values[0].(*ast.BasicLit); ok && v.Kind == token.STRING {
						value, _ := strconv.Unquote(v.Value)
						if value == "" {
							value = "unknown" // as verdicts and bands are written
						}
						f.values[pkg+"."+typ.Name] = append(f.values[pkg+"."+typ.Name], "`"+value+"`")
					}
				}
			}
			return true
		})
	}
}

// field is one key, and the struct that has it.
type formField struct {
	of, name, key string
	typ           reflect.Type
}

// fieldsOf are the keys of a struct. One that is embedded is a field without a key.
func (f *forms) fieldsOf(typ reflect.Type) (out []formField) {
	f.parse(typ.PkgPath())
	for i := range typ.NumField() {
		field := typ.Field(i)
		if key, _, _ := strings.Cut(field.Tag.Get("json"), ","); field.Anonymous || key != "" && key != "-" {
			out = append(out, formField{typ.PkgPath() + "." + typ.Name(), field.Name, key, field.Type})
		}
	}
	return out
}

func (f *forms) table(typ reflect.Type) {
	fields, keys := f.fieldsOf(typ), map[string]string{}
	for _, field := range fields {
		keys[field.name] = field.key
	}
	fmt.Fprintf(&f.b, "\n## %s\n\n", f.title(typ))
	if about := f.said(typ.PkgPath()+"."+typ.Name(), typ.Name(), keys); about != "" {
		f.b.WriteString(about + "\n\n")
	}
	f.b.WriteString("| key | value | meaning |\n| --- | --- | --- |\n")
	for i := 0; i < len(fields); i++ {
		first := fields[i]
		if first.key == "" {
			fmt.Fprintf(&f.b, "| the keys of %s | | |\n", f.kind(first.typ))
			continue
		}
		comment, names, kind, only := f.comments[first.of+"."+first.name], "`"+first.key+"`", f.kind(first.typ), first.name
		// Fields that share the comment above them share a row.
		for ; i+1 < len(fields); i++ {
			next := fields[i+1]
			if f.comments[next.of+"."+next.name] != "" || !regexp.MustCompile(`\b`+next.name+`\b`).MatchString(comment) {
				break
			}
			only, names = "", names+", `"+next.key+"`"
			if k := f.kind(next.typ); k != kind {
				kind += ", " + k
			}
		}
		fmt.Fprintf(&f.b, "| %s | %s | %s |\n", names, kind, f.said(first.of+"."+first.name, only, keys))
	}
}

// said is a comment with the keys instead of the names of the fields. One that begins with
// the name of its only field goes without it.
func (f *forms) said(of, only string, keys map[string]string) string {
	text := strings.Join(strings.Fields(f.comments[of]), " ")
	text = regexp.MustCompile(`\bdocs/([\w/-]+\.md)`).ReplaceAllString(text, "[$1](../$1)")
	text = regexp.MustCompile("^\\w+ is what `suffrage [^`]+` prints(\\.|: )").ReplaceAllString(text, "")
	if only != "" {
		text = regexp.MustCompile(`^`+only+`(:| is| are) `).ReplaceAllString(text, "")
	}
	text = regexp.MustCompile(`\b[A-Z]\w*`).ReplaceAllStringFunc(text, func(w string) string {
		if keys[w] != "" && w != "ID" && w != "URL" {
			return "`" + keys[w] + "`"
		}
		return w
	})
	text = strings.NewReplacer("|", `\|`, "<", `\<`).Replace(regexp.MustCompile(`\bnil\b`).ReplaceAllString(text, "absent"))
	if text != "" {
		text = strings.ToUpper(text[:1]) + text[1:]
	}
	return text
}

// title is the heading of a struct. Of two with one name, the second has its package too.
func (f *forms) title(typ reflect.Type) string {
	name := strings.ToUpper(typ.Name()[:1]) + typ.Name()[1:]
	for _, title := range []string{name, name + " of " + strings.Replace(filepath.Base(typ.PkgPath()), "page", "the web UI", 1)} {
		switch f.titles[title] {
		case nil:
			f.titles[title] = typ
			f.todo = append(f.todo, typ)
			return title
		case typ:
			return title
		}
	}
	f.t.Fatalf("there is a third %s", typ)
	return ""
}

// kind names the type of a value.
func (f *forms) kind(typ reflect.Type) string {
	switch typ {
	case reflect.TypeFor[time.Time]():
		return "time"
	case reflect.TypeFor[fitness.Duration]():
		return "duration"
	case reflect.TypeFor[fitness.Figure]():
		return "number"
	}
	if typ.Kind() == reflect.Pointer {
		return f.kind(typ.Elem())
	}
	if typ.Kind() == reflect.String && typ.PkgPath() != "" && typ != reflect.TypeFor[membership.Code]() {
		f.parse(typ.PkgPath())
		if v := f.values[typ.PkgPath()+"."+typ.Name()]; len(v) > 0 {
			return strings.Join(v, ", ")
		}
	}
	if typ.Implements(reflect.TypeFor[encoding.TextMarshaler]()) || typ.Kind() == reflect.String {
		return "text"
	}
	switch typ.Kind() {
	case reflect.Slice, reflect.Array:
		return "list: " + f.kind(typ.Elem())
	case reflect.Map:
		return "by name: " + f.kind(typ.Elem())
	case reflect.Struct:
		title := f.title(typ)
		return "[" + title + "](#" + strings.ToLower(strings.ReplaceAll(title, " ", "-")) + ")"
	case reflect.Bool:
		return "true, false"
	}
	return "number"
}
