package text

import (
	"bytes"
	"regexp"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// UTF8 gives text as editors and shells save it in UTF-8. Windows adds a byte order mark, and saves
// some files as UTF-16. Without a mark the bytes stay as they are.
func UTF8(b []byte) []byte {
	decoded, _, _ := transform.Bytes(unicode.BOMOverride(transform.Nop), b) // a bad character is replaced, and is no error
	return decoded
}

var pemMark = regexp.MustCompile(`-----(BEGIN|END) [A-Z0-9 ]+-----`)

// PEM gives a certificate or key the form that every program reads: each mark on a line of its own,
// and no line indented.
func PEM(b []byte) []byte {
	var out []byte
	for line := range bytes.Lines(pemMark.ReplaceAll(UTF8(b), []byte("\n$0\n"))) {
		if line = bytes.TrimSpace(line); len(line) > 0 {
			out = append(append(out, line...), '\n')
		}
	}
	return out
}
