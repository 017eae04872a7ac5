package secret

import (
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"strings"
	"testing"
)

func write(t testing.TB, content string, mode os.FileMode) (dir string) {
	dir = t.TempDir()
	if err := os.WriteFile(File(dir), []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(File(dir), mode); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestChangeKeepsOtherKeys(t *testing.T) {
	dir := write(t, "newer: kept\ns3_access_key: 0123\n", 0o600)
	for _, want := range []bool{true, false} {
		if changed, err := Change(dir, map[string]string{KeyNotify: "a://1\n b://2"}, -1); err != nil || changed != want {
			t.Fatalf("changed %t, %v; want %t", changed, err, want)
		}
	}
	s, err := Load(dir)
	data, _ := os.ReadFile(File(dir))
	if err != nil || len(s.Notify) != 2 || s.Notify[1].Reveal() != "b://2" || s.S3AccessKey.Reveal() != "0123" || s.S3SecretKey.IsSet() || !strings.Contains(string(data), "newer: kept") {
		t.Errorf("%v\n%s", err, data)
	}
	if _, err := Change(dir, map[string]string{KeyNotify: strings.Repeat("a://1 ", MaxURLs+1)}, -1); err == nil {
		t.Error("it took too many URLs")
	}
	if _, err := Change(dir, map[string]string{KeyNotify: "", KeyS3AccessKey: "", "newer": ""}, -1); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(File(dir)); err == nil {
		t.Error("an empty file stays")
	}
}

func TestLoadRefusesWithoutQuoting(t *testing.T) {
	link := t.TempDir()
	if err := os.Symlink(File(write(t, "s3_secret_key: hunter2", 0o600)), File(link)); err != nil {
		t.Fatal(err)
	}
	for name, dir := range map[string]string{
		"public":   write(t, "s3_secret_key: hunter2", 0o644),
		"writable": write(t, "s3_secret_key: hunter2", 0o660),
		"no list":  write(t, "notify: hunter2", 0o600),
		"large":    write(t, "s3_secret_key: "+strings.Repeat("hunter2", MaxSize), 0o600),
		"link":     link,
	} {
		if _, err := Load(dir); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestValuesDoNotPrint(t *testing.T) {
	s := Secrets{Notify: []Value{New("hunter2")}, S3SecretKey: New("hunter2")}
	data, err := json.Marshal(s)
	if out := fmt.Sprintf("%v %+[1]v %#[1]v %+v %s", s, struct{ s Secrets }{s}, data); err != nil || strings.Contains(out, "hunter2") {
		t.Error(out, err)
	}
}

func TestRedact(t *testing.T) {
	s := Secrets{Notify: []Value{New("smtp://anna:p%40ss%2Fword@mail.test/api/topic-1?token=abcdef&tls=yes"), New("x://%zz/hunter2")}, S3SecretKey: New("k/y")}
	got := s.Redact("p@ss/word " + url.QueryEscape("p@ss/word") + ` Post "https://mail.test/api/topic-1?token=abcdef": yes, k/y hunter2`)
	if want := `[hidden] [hidden] Post "https://[hidden]/api/[hidden]?token=[hidden]": yes, [hidden] [hidden]`; got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func FuzzParse(f *testing.F) {
	f.Add("notify: [ntfy://a/b]\ns3_secret_key: c")
	f.Fuzz(func(t *testing.T, content string) {
		if file, ok := parse([]byte(content)); ok && len(file.Notify) > MaxURLs {
			t.Errorf("%d URLs", len(file.Notify))
		}
	})
}
