package journal

import (
	"bufio"
	"encoding/json"
	"errors"
	"io"
	"time"

	"suffrage/internal/rules/incident"
)

// maxEntry is in bytes. journald splits lines at 48 KiB, and JSON can take four times that.
const maxEntry = 256 << 10

// entry is one line of journalctl's JSON.
type entry struct {
	Micros    int64   `json:"__REALTIME_TIMESTAMP,string"`
	Message   message `json:"MESSAGE"`
	Transport string  `json:"_TRANSPORT"`
}

// hasTime reports whether the entry has a time with a year of four digits, as JSON needs.
func (e entry) hasTime() bool { return e.Micros > 0 && time.UnixMicro(e.Micros).Year() < 9999 }

// message is a string, or an array of bytes if it has control characters or is no UTF-8.
type message string

func (m *message) UnmarshalJSON(data []byte) error {
	if data[0] != '[' {
		return json.Unmarshal(data, (*string)(m))
	}

	var raw []byte
	err := json.Unmarshal(data, &raw)
	*m = message(raw)
	return err
}

// readEntries passes journalctl's output to the reader, until either ends. It reports whether any line was not the kernel's.
func readEntries(output io.Reader, reader *incident.Reader) (hasUnit bool) {
	lines := bufio.NewReaderSize(output, maxEntry)
	for {
		// The pieces of a longer line are no JSON, and are left out below.
		line, err := lines.ReadSlice('\n')
		if err != nil && !errors.Is(err, bufio.ErrBufferFull) {
			return hasUnit
		}

		var e entry
		if json.Unmarshal(line, &e) != nil || !e.hasTime() {
			continue
		}

		hasUnit = hasUnit || e.Transport != "kernel"
		if !reader.Add(time.UnixMicro(e.Micros), string(e.Message)) {
			return hasUnit
		}
	}
}
