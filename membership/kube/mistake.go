package kube

import (
	"maps"
	"slices"
	"strings"

	meta "k8s.io/apimachinery/pkg/apis/meta/v1"

	"suffrage/internal/base/ready"
	"suffrage/internal/base/strict"
	"suffrage/internal/base/text"
	"suffrage/membership"
)

const (
	domain = "suffrage.io"
	// maxShownValue bounds a wrong value, in bytes. Kubernetes bounds the keys.
	maxShownValue = 50
	// maxUnknownKeys is how many of a Node are named.
	maxUnknownKeys = 5
)

// spelling is a name that the owner may try for a mark. It can mean the opposite.
type spelling struct {
	key        string
	isOpposite bool
}

// spellings has the names of the marks, and those of the commands that set them.
var spellings = map[string]spelling{
	"eligible": {Eligible, false}, "ineligible": {Eligible, true},
	"pinned": {Pinned, false}, "pin": {Pinned, false}, "unpinned": {Pinned, true}, "unpin": {Pinned, true},
}

// findMistake returns the first label or annotation that is nearly a mark, or nil.
func findMistake(node meta.PartialObjectMetadata) *membership.MarkMistake {
	for i, all := range []map[string]string{node.Annotations, node.Labels} {
		isLabel := i == 1
		for _, key := range slices.Sorted(maps.Keys(all)) {
			meant, isNear := guessMark(key)
			value := all[key]
			isRight := !isLabel && key == meant.key && (value == "true" || value == "false")
			if isNear && !isRight {
				return &membership.MarkMistake{
					IsLabel: isLabel, Key: key, Value: text.Cut(value, maxShownValue),
					MeantKey: meant.key, MeantValue: meansYes(value) != meant.isOpposite,
				}
			}
		}
	}
	return nil
}

// guessMark returns the mark that a key is, or nearly is.
func guessMark(key string) (s spelling, isNear bool) {
	prefix, name, _ := strings.Cut(key, "/")
	isOurs := strings.HasPrefix(prefix, "suf") && strict.Nearest(prefix, []string{domain, "suffrage"}) != "" // storage.io is near too
	if !isOurs {
		return s, false
	}
	s, isNear = spellings[strict.Nearest(name, slices.Sorted(maps.Keys(spellings)))]
	return s, isNear
}

// meansYes takes any word for yes that is not a usual one for no.
func meansYes(value string) bool {
	return !slices.Contains([]string{"false", "no", "n", "off", "0"}, strings.ToLower(strings.TrimSpace(value)))
}

// findUnknownKeys returns the annotations in Suffrage's domain that this version neither reads nor writes, and that resemble
// no mark. Commas separate them.
func findUnknownKeys(node meta.PartialObjectMetadata) string {
	known := append(Reported(), Eligible+reasonSuffix, Pinned+reasonSuffix, removalAnnotation, Cordoned, ready.RenewedAnnotation)
	var unknown []string
	for key := range node.Annotations {
		if _, isNear := guessMark(key); strings.HasPrefix(key, domain+"/") && !isNear && !slices.Contains(known, key) {
			unknown = append(unknown, key)
		}
	}
	slices.Sort(unknown)
	return strings.Join(unknown[:min(len(unknown), maxUnknownKeys)], ", ")
}
