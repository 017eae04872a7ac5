package journal

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"math"
	"strconv"
	"time"

	"suffrage/internal/rules/incident"
)

// maxField is in bytes. journald splits lines at 48 KiB.
const maxField = 64 << 10

// entry is one line of the journal.
type entry struct {
	Micros int64
	// Uptime is in microseconds since the boot, without the times in which the host slept.
	Uptime                                              int64
	Cursor, Boot, Process, Message, Transport, Priority string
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

// set stores a field. A number that cannot be read is 0.
func (e *entry) set(name, value []byte) {
	switch string(name) {
	case "__REALTIME_TIMESTAMP":
		e.Micros, _ = strconv.ParseInt(string(value), 10, 64)
	case "__MONOTONIC_TIMESTAMP":
		e.Uptime, _ = strconv.ParseInt(string(value), 10, 64)
	case "__CURSOR":
		e.Cursor = string(value)
	case "_BOOT_ID":
		e.Boot = string(value)
	case "_PID":
		e.Process = string(value)
	case "MESSAGE":
		e.Message = string(value)
	case "_TRANSPORT":
		e.Transport = string(value)
	case "PRIORITY":
		e.Priority = string(value)
	}
}

// readEntries passes journalctl's output to take, until that returns false. It reports whether it has read all. The output is in
// systemd's Journal Export Format, which costs journalctl far less than JSON: an empty line ends the fields of each entry.
func readEntries(output io.Reader, take func(entry) bool) (hasEnded bool) {
	fields := bufio.NewReaderSize(output, maxField)
	for e := (entry{}); ; {
		line, err := fields.ReadSlice('\n')
		name, value, isText := bytes.Cut(bytes.TrimSuffix(line, []byte("\n")), []byte("="))
		switch {
		case err != nil:
			for errors.Is(err, bufio.ErrBufferFull) { // the field is too long
				_, err = fields.ReadSlice('\n')
			}
		case isText:
			e.set(name, value)
		case len(name) > 0:
			err = e.readBinary(bytes.Clone(name), fields)
		default:
			if e.hasTime() && !take(e) {
				return false
			}
			e = entry{}
		}
		if err != nil {
			return true
		}
	}
}

// readBinary reads a value that has control characters or is no UTF-8. It comes after its length, so it cannot forge a field.
func (e *entry) readBinary(name []byte, fields *bufio.Reader) error {
	var length uint64
	if err := binary.Read(fields, binary.LittleEndian, &length); err != nil {
		return err
	}
	if value, err := fields.Peek(int(min(length, maxField))); err == nil && length <= maxField {
		e.set(name, value)
	}
	_, err := fields.Discard(int(min(length, math.MaxInt32-1)) + 1) // a line break follows
	return err
}
