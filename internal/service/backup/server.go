package backup

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"suffrage/fitness"
	"suffrage/internal/service/agent"
	"suffrage/snapshots"
)

// The paths below agent.BackupPath.
const (
	copiesPath = "copies/" // GET lists; with a name: GET, PUT and DELETE
	hashesPath = "hashes/" // with a name: GET
	nowPath    = "now"     // POST, from the host itself
)

// doubtParameter has the doubt of the copy in a PUT.
const doubtParameter = "doubt"

// storedCopy is a holder's answer to a PUT, and to a request for a hash.
type storedCopy struct {
	SHA256 string `json:"sha256"`
}

// stallTime ends a transfer that does not move.
const stallTime = time.Minute

// Server is the agent's part in backups. Every host of the fleet may read the copies, because they are encrypted.
type Server struct {
	Host  string
	Store *Store
	// Rate limits how fast a copy is read for its hash, in bytes per second. 0 is no limit.
	Rate int
	// Worker is nil on a host that saves no snapshots.
	Worker *Worker
}

// Facts are those of the Worker.
func (s Server) Facts() *fitness.BackupFacts {
	if s.Worker == nil {
		return nil
	}
	return s.Worker.Facts()
}

// SnapshotRoom returns how many bytes snapshots may still take, or nil if that is unknown.
func (s Server) SnapshotRoom() *int64 {
	if s.Worker == nil {
		return nil
	}
	return s.Worker.room.Load()
}

// Serve answers a host's request. 410 means that there is no such copy, and 404 that the request is unknown.
func (s Server) Serve(w http.ResponseWriter, req *http.Request, from string) {
	path := strings.TrimPrefix(req.URL.Path, agent.BackupPath)
	name, isCopy := strings.CutPrefix(path, copiesPath)
	hashed, isHash := strings.CutPrefix(path, hashesPath)
	revision, isKeysHash := strings.CutPrefix(path, agent.KeysHashPath)
	moving := moving{http.NewResponseController(w), req.Body, w}
	var result any
	var err error
	switch {
	case req.Method == http.MethodPost && path == nowPath:
		_ = moving.SetWriteDeadline(time.Time{}) // it takes as long as the transfers
		result, err = s.now(req, from)
	case req.Method == http.MethodGet && path == copiesPath:
		result, err = s.Store.List()
	case req.Method == http.MethodPut && isCopy:
		_ = moving.SetWriteDeadline(time.Time{})
		parcel := snapshots.Parcel{Name: name, Size: req.ContentLength, Doubt: snapshots.Doubt(req.URL.Query().Get(doubtParameter))}
		result, err = answerWithHash(s.Store.put(req.Context(), from, parcel, moving))
	case req.Method == http.MethodGet && isHash:
		moving.SetWriteDeadline(time.Time{}) //nolint:errcheck // then the caller notices a broken answer
		result, err = answerWithHash(s.Store.hash(hashed, newPace(req.Context(), s.Rate)))
	case req.Method == http.MethodGet && isKeysHash && s.Worker != nil:
		_ = moving.SetWriteDeadline(time.Time{})
		result, err = answerWithHash(s.Worker.hashOwnKeys(req.Context(), revision))
	case req.Method == http.MethodDelete && isCopy:
		err = s.Store.remove(from, name)
	case req.Method == http.MethodGet && isCopy:
		if err = s.send(w, moving, name); err == nil {
			return
		}
	default:
		http.NotFound(w, req)
		return
	}
	_ = moving.SetWriteDeadline(time.Now().Add(stallTime))
	switch {
	case errors.Is(err, errNoCopy):
		w.WriteHeader(http.StatusGone)
	case errors.Is(err, errCrowded):
		http.Error(w, err.Error(), http.StatusInsufficientStorage)
	case err != nil:
		http.Error(w, err.Error(), http.StatusConflict)
	default:
		_ = json.NewEncoder(w).Encode(result) // the caller notices a broken answer
	}
}

func answerWithHash(sum string, err error) (storedCopy, error) { return storedCopy{sum}, err }

func (s Server) now(req *http.Request, from string) (*fitness.BackupFacts, error) {
	switch {
	case from != s.Host:
		return nil, errors.New("only a host itself starts its backup")
	case s.Worker == nil:
		return nil, errors.New("it saves no snapshots, because etcd.endpoints are not set")
	}
	return s.Worker.Now(req.Context())
}

// send returns an error only if it has written nothing.
func (s Server) send(w http.ResponseWriter, body io.Writer, name string) error {
	f, err := s.Store.open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	w.Header().Set("Content-Length", strconv.FormatInt(info.Size(), 10))
	_, _ = io.Copy(body, f) // the caller notices that bytes are missing
	return nil
}

// moving replaces the server's timeouts with one for each read and write.
type moving struct {
	*http.ResponseController
	r io.Reader
	w io.Writer
}

func (m moving) Read(b []byte) (int, error) {
	_ = m.SetReadDeadline(time.Now().Add(stallTime)) // HTTP/2 supports it
	return m.r.Read(b)
}

func (m moving) Write(b []byte) (int, error) {
	_ = m.SetWriteDeadline(time.Now().Add(stallTime))
	return m.w.Write(b)
}
