package text

import (
	"bytes"
	"encoding/binary"
	"regexp"
	"unicode/utf16"
)

// UTF8 gives text as editors and shells save it in UTF-8. Windows adds a byte order mark, and saves
// some files as UTF-16. Without a mark the bytes stay as they are.
func UTF8(b []byte) []byte {
	var order binary.ByteOrder = binary.LittleEndian
	switch {
	case bytes.HasPrefix(b, []byte("\xef\xbb\xbf")):
		return b[3:]
	case bytes.HasPrefix(b, []byte("\xfe\xff")):
		order = binary.BigEndian
	case !bytes.HasPrefix(b, []byte("\xff\xfe")):
		return b
	}
	units := make([]uint16, len(b)/2-1)
	for i := range units {
		units[i] = order.Uint16(b[2*i+2:])
	}
	return []byte(string(utf16.Decode(units)))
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
