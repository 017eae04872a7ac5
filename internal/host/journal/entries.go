package journal

import (
	"bufio"
	"errors"
	"io"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"suffrage/internal/rules/incident"
)

// maxEntry is in bytes. journald splits lines at 48 KiB, and JSON can take four times that.
const maxEntry = 256 << 10

// entry is one line of journalctl's JSON.
type entry struct {
	Micros int64 `json:"__REALTIME_TIMESTAMP,string"`
	// Uptime is in microseconds since the boot, without the times in which the host slept.
	Uptime    int64   `json:"__MONOTONIC_TIMESTAMP,string"`
	Cursor    string  `json:"__CURSOR"`
	Boot      string  `json:"_BOOT_ID"`
	Process   string  `json:"_PID"`
	Message   message `json:"MESSAGE"`
	Transport string  `json:"_TRANSPORT"`
	Priority  string  `json:"PRIORITY"`
}

// isError reports whether the priority is one of 0 (emerg) to 3 (err).
func (e entry) isError() bool { return len(e.Priority) == 1 && e.Priority <= "3" }

// hasTime reports whether the entry has a time with a year of four digits, as JSON needs.
func (e entry) hasTime() bool { return e.Micros > 0 && time.UnixMicro(e.Micros).Year() < 9999 }

func (e entry) source() incident.Source {
	switch {
	case e.Transport == "kernel":
		return incident.Kernel
	case e.Process == "1":
		return incident.Systemd
	case e.Process != "":
		return incident.Process
	}
	return incident.Unknown
}

// message is a string, or an array of bytes if it has control characters or is no UTF-8.
type message string

func (m *message) UnmarshalJSONFrom(d *jsontext.Decoder) error {
	if d.PeekKind() != '[' {
		return json.UnmarshalDecode(d, (*string)(m))
	}

	var raw []numericByte
	err := json.UnmarshalDecode(d, &raw)
	*m = message(raw)
	return err
}

// numericByte keeps the decoder from expecting base64.
type numericByte byte

// lenientJSON saves two checks, which take a good part of the time.
var lenientJSON = json.JoinOptions(jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))

// readEntries passes journalctl's output to take, until that returns false. It reports whether it has read all.
func readEntries(output io.Reader, take func(entry) bool) (hasEnded bool) {
	lines := bufio.NewReaderSize(output, maxEntry)
	for {
		// The pieces of a longer line are no JSON, and are left out below.
		line, err := lines.ReadSlice('\n')
		if err != nil && !errors.Is(err, bufio.ErrBufferFull) {
			return true
		}

		var e entry
		if json.Unmarshal(line, &e, lenientJSON) == nil && e.hasTime() && !take(e) {
			return false
		}
	}
}
