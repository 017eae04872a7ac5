package agent

import (
	"bytes"
	"compress/gzip"
	"compress/zlib"
	"crypto/sha256"
	"encoding/base64"
	"io"
	"net/http"
	"slices"
	"sync"
)

// Most of a report repeats the one before. So a client names the last report that it got, and the agent uses
// that as the dictionary of its compression. Every answer is still a whole report.
const (
	dictionaryKey      = "dict"
	dictionaryEncoding = "zlib-dict"
	// maxDictionary is how far zlib looks back, in bytes.
	maxDictionary = 32 << 10
	// maxDictionaries is how many an agent keeps. Each client that polls needs one.
	maxDictionaries = 8
)

// dictionary is the end of a report's JSON, with a name that follows from its bytes.
type dictionary struct {
	name string
	data []byte
}

func newDictionary(report []byte) dictionary {
	data := bytes.Clone(report[max(0, len(report)-maxDictionary):])
	sum := sha256.Sum256(data)
	return dictionary{base64.RawURLEncoding.EncodeToString(sum[:9]), data}
}

// reportCompressor compresses an agent's reports. The zero value is ready.
type reportCompressor struct {
	mu   sync.Mutex
	sent []dictionary // the oldest first
}

// exchange stores the next dictionary in place of the named one. It returns the data of that one, or nil.
func (c *reportCompressor) exchange(name string, next dictionary) (data []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if i := slices.IndexFunc(c.sent, func(d dictionary) bool { return d.name == name }); i >= 0 {
		data = c.sent[i].data
		c.sent = slices.Delete(c.sent, i, i+1)
	}
	c.sent = appendBounded(c.sent, next, maxDictionaries)
	return data
}

// write sends a report in the shortest encoding that the client knows.
func (c *reportCompressor) write(w http.ResponseWriter, req *http.Request, report []byte) error {
	var packer io.WriteCloser
	switch previous := c.exchange(req.URL.Query().Get(dictionaryKey), newDictionary(report)); {
	case previous != nil:
		w.Header().Set("Content-Encoding", dictionaryEncoding)
		packer, _ = zlib.NewWriterLevelDict(w, zlib.DefaultCompression, previous) // the level is valid
	case req.Header.Get("Accept-Encoding") == "gzip":
		w.Header().Set("Content-Encoding", "gzip")
		packer, _ = gzip.NewWriterLevel(w, gzip.BestSpeed) // a full report has megabytes
	default:
		_, err := w.Write(report)
		return err
	}
	if _, err := packer.Write(report); err != nil {
		return err
	}
	return packer.Close()
}

// decompressReport returns a reader of the JSON in an answer. The request has named the dictionary.
func decompressReport(answer io.Reader, encoding string, d dictionary) (io.Reader, error) {
	switch encoding {
	case dictionaryEncoding:
		return zlib.NewReaderDict(io.LimitReader(answer, maxReport), d.data)
	case "gzip":
		return gzip.NewReader(io.LimitReader(answer, maxReport))
	}
	return answer, nil
}

// reportTail keeps as much of the end of a report as a dictionary needs.
type reportTail []byte

func (t *reportTail) Write(p []byte) (int, error) {
	added := p[max(0, len(p)-maxDictionary):]
	excess := max(0, len(*t)+len(added)-maxDictionary)
	*t = append(slices.Delete(*t, 0, excess), added...)
	return len(p), nil
}
