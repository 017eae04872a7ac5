package page

import (
	"cmp"
	"crypto/sha256"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"slices"
	"strings"

	"suffrage/internal/base/strict"
	"suffrage/internal/owner/action"
)

//go:embed openapi.yaml
var openAPI []byte

// apiCall is the body of both calls. A plan ignores Digest, By and Reason.
type apiCall struct {
	Action string `json:"action"`
	Host   string `json:"host"`
	In     string `json:"in"`
	Digest string `json:"digest"`
	By     string `json:"by"`
	Reason string `json:"reason"`
}

func (c apiCall) order() Order { return Order{Verb: c.Action, Host: c.Host, In: c.In} }

type apiPlan struct {
	Effects []string `json:"effects"`
	Digest  string   `json:"digest"`
}

type apiError struct {
	Code  string `json:"code"`
	Error string `json:"error"`
}

// routeAPI adds the routes of the API. Its changes need an Owner too, so that it has the web UI's access rules.
func (s *server) routeAPI(mux *http.ServeMux) {
	route := func(pattern string, h http.HandlerFunc) {
		if !s.API {
			h = func(w http.ResponseWriter, _ *http.Request) {
				http.Error(w, "the API is off: set controller.page.api on "+s.Host, http.StatusNotFound)
			}
		}
		mux.Handle(pattern, http.NewCrossOriginProtection().Handler(h))
	}
	route("GET /v1/openapi.yaml", serveOpenAPI)
	if s.Owner != nil {
		route("POST /v1/plan", waitingForEtcd(s.servePlan))
		route("POST /v1/apply", waitingForEtcd(s.serveApply))
	}
}

func serveOpenAPI(w http.ResponseWriter, r *http.Request) {
	if !answerNotModified(w, r, openAPI) {
		w.Header().Set("Content-Type", "application/yaml")
		_, _ = w.Write(openAPI) // the reader may have left
	}
}

func (s *server) servePlan(w http.ResponseWriter, r *http.Request) {
	call, status, err := readCall(r)
	if err != nil {
		s.writeError(w, status, err)
		return
	}
	q, err := s.Owner.Ask(r.Context(), call.order())
	if err := cmp.Or(err, q.Not); err != nil {
		s.writeError(w, statusOf(err), err)
		return
	}
	s.writeJSON(w, http.StatusOK, apiPlan{Effects: q.Lines, Digest: q.Digest})
}

func (s *server) serveApply(w http.ResponseWriter, r *http.Request) {
	call, status, err := readCall(r)
	if err != nil {
		s.writeError(w, status, err)
		return
	}
	c := Confirmation{Order: call.order(), Digest: call.Digest, Reason: call.Reason}
	if c.By, err = s.authorOf(r, call.By, "the API"); err != nil {
		s.writeError(w, http.StatusBadRequest, fmt.Errorf("by: %w", err))
		return
	}
	result, err := s.Owner.Do(r.Context(), c)
	if err != nil {
		s.Log.Warn("a request through the API failed", "order", c.Order.String(), "by", c.By.String(), "err", err)
		s.writeError(w, statusOf(err), err)
		return
	}
	s.Log.Info("a request through the API", "order", c.Order.String(), "by", c.By.String(), "reason", c.Reason, "repeated", result.Repeated)
	s.writeJSON(w, http.StatusOK, result)
}

// readCall decodes and checks a body. status is the one for its error.
func readCall(r *http.Request) (call apiCall, status int, err error) {
	// A browser sends this type to another site only after a preflight, and no preflight succeeds here.
	if media, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")); media != "application/json" {
		return call, http.StatusUnsupportedMediaType, errors.New("send the header Content-Type: application/json")
	}
	body, err := io.ReadAll(r.Body) // guarded has limited it
	if errors.As(err, new(*http.MaxBytesError)) {
		return call, http.StatusRequestEntityTooLarge, fmt.Errorf("the body may have %d bytes", maxForm)
	}
	if err == nil {
		err = strict.JSON(body, maxForm, &call)
	}
	if err == nil {
		err = call.validate()
	}
	return call, http.StatusBadRequest, err
}

// validate checks the fields, and cleans the texts as the history will have them.
func (c *apiCall) validate() (err error) {
	isSwap, isForFleet := c.Action == "swap", c.Action == "pause" || c.Action == "resume" || c.Action == "undo"
	switch {
	case !slices.Contains(verbs, c.Action):
		return fmt.Errorf("action: found %.50q; allowed: %s", c.Action, strings.Join(verbs, ", "))
	case isForFleet && c.Host != "":
		return fmt.Errorf("host: %s is for the whole fleet, and takes none", c.Action)
	case !isForFleet && c.Host == "":
		return fmt.Errorf("host: %s needs one", c.Action)
	case isSwap && c.In == "":
		return errors.New("in: a swap needs the host that gets the vote")
	case !isSwap && c.In != "":
		return errors.New("in: only a swap takes it")
	}
	if c.By, err = action.CleanText(c.By); err != nil {
		return fmt.Errorf("by: %w", err)
	}
	if c.Reason, err = action.CleanText(c.Reason); err != nil {
		return fmt.Errorf("reason: %w", err)
	}
	return nil
}

func (s *server) writeError(w http.ResponseWriter, status int, err error) {
	code := "invalid"
	switch {
	case errors.Is(err, action.ErrPlanChanged):
		code = "plan-changed"
	case status == http.StatusConflict:
		code = "refused"
	case status == http.StatusServiceUnavailable:
		code = "unavailable"
	case status == http.StatusGatewayTimeout:
		code = "outcome-unknown"
	}
	s.writeJSON(w, status, apiError{code, err.Error()})
}

// answerNotModified sets the ETag of a content, and answers 304 if the caller has it already. The tag is weak,
// because callers leave the age of the figures out of the content.
func answerNotModified(w http.ResponseWriter, r *http.Request, content any) bool {
	hash := sha256.New()
	if json.NewEncoder(hash).Encode(content) != nil {
		return false // writeJSON reports it
	}
	tag := fmt.Sprintf(`"%.16x"`, hash.Sum(nil))
	w.Header().Set("ETag", "W/"+tag)
	if known := r.Header.Get("If-None-Match"); known != "*" && !strings.Contains(known, tag) {
		return false
	}
	w.WriteHeader(http.StatusNotModified)
	return true
}
