package database

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"
)

func TestPrefixOf(t *testing.T) {
	for key, want := range map[string]string{
		"/registry/pods/default/web":                        "/registry/pods/",
		"/registry/namespaces/default":                      "/registry/namespaces/",
		"/registry/helm.cattle.io/helmcharts/kube-system/x": "/registry/helm.cattle.io/helmcharts/",
		"/registry/helm.cattle.io/secret":                   "/registry/helm.cattle.io/",
		"/bootstrap/hash-of-the-token":                      "/bootstrap/",
		"service/pg/members/h1":                             "service/pg/",
		"compact_rev_key":                                   noPrefix,
		"/secret":                                           noPrefix,
		"/":                                                 noPrefix,
		"/a\xff/b":                                          "/a?/",
	} {
		if got := prefixOf([]byte(key)); got != want {
			t.Errorf("%q: got %q, want %q", key, got, want)
		}
	}
}

func FuzzPrefixOf(f *testing.F) {
	f.Add([]byte("/a/\x1b[2J.b/c/"))
	f.Add([]byte(strings.Repeat("é", 300) + "//"))
	f.Fuzz(func(t *testing.T, start []byte) {
		got := prefixOf(start)
		if !utf8.ValidString(got) || utf8.RuneCountInString(got) > 100 || strings.ContainsFunc(got, unicode.IsControl) {
			t.Errorf("%q is no short line", got)
		}
		if longer := prefixOf(append(start, "name"...)); longer != got {
			t.Errorf("the key's last part turns %q into %q", got, longer)
		}
	})
}

func TestPrefixesAreBounded(t *testing.T) {
	sums := prefixSums{}
	for n := range int64(maxPrefixes + 5) {
		sums.add(Prefix{fmt.Sprint(n), 1, min(n, 1) + 7*max(0, 3-n), 2})
	}
	want := []Prefix{{"0", 1, 21, 2}, {"1", 1, 15, 2}, {otherPrefix, maxPrefixes + 3, maxPrefixes + 10, 2 * (maxPrefixes + 3)}}
	if got := sums.listLargest(2); !slices.Equal(got, want) || len(sums) > maxPrefixes+1 {
		t.Errorf("got %v of %d sums, want %v", got, len(sums), want)
	}
}
