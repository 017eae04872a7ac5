package page

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"suffrage/internal/base/apiserver"
	"suffrage/internal/base/identity"
	"suffrage/internal/fleet"
	"suffrage/internal/owner/action"
)

// Owner makes changes, for the forms and for the API.
type Owner interface {
	// Ask returns what would be done, in the words of the command. An error says why nothing would be done.
	Ask(ctx context.Context, o Order) (Question, error)
	// Do makes a change at most once. If the plan or the history has changed since Ask, it returns action.ErrPlanChanged.
	Do(ctx context.Context, c Confirmation) (Result, error)
	// Recall is Do without a change. Its result is Repeated if an earlier Do has made this one, and otherwise empty.
	Recall(ctx context.Context, c Confirmation) (Result, error)
}

// Confirmation is somebody's yes to a Question. Reason has passed action.CleanText.
type Confirmation struct {
	Order  Order
	Digest string
	By     Author
	Reason string
}

// Result says what was done.
type Result struct {
	Text string `json:"result"`
	// Repeated means that an earlier call has made this change.
	Repeated bool `json:"repeated"`
}

// Order is one thing that the owner may say.
type Order struct {
	Verb string
	Host string // empty for pause, resume and undo; the one that loses its vote in a swap
	In   string // of a swap: the one that gets it
}

// Question is what would be done.
type Question struct {
	Lines []string
	// Digest confirms this plan, once.
	Digest string
	// Not is why it cannot be done now although this is what it would do: it is shown,
	// and nobody is asked to confirm it.
	Not error
}

// The verbs, each as its command is called.
var verbs = []string{"pin", "unpin", "eligible", "ineligible", "pause", "resume", "swap", "undo"}

// String is the order as the command line has it.
func (o Order) String() string {
	return strings.TrimSpace(strings.Join([]string{o.Verb, o.Host, o.In}, " "))
}

const (
	maxForm = 4 << 10          // bytes of what is sent
	maxName = 100              // bytes of who says it
	shownIs = 10 * time.Minute // how long what was shown stands
)

// seal ties an order to the question that was shown for it: a form that this process
// has not made, one for another question, and one that lay about, do nothing.
type seal struct{ key []byte }

func newSeal() seal {
	key := make([]byte, 32)
	_, _ = rand.Read(key) // it never fails
	return seal{key}
}

func (s seal) on(o Order, key string, at time.Time) string {
	m := hmac.New(sha256.New, s.key)
	fmt.Fprintf(m, "%q %q %q %q %d", o.Verb, o.Host, o.In, key, at.Unix())
	return strconv.FormatInt(at.Unix(), 10) + "." + base64.RawURLEncoding.EncodeToString(m.Sum(nil)) + "." + key
}

// open returns the digest in a seal. ok is false unless this process has recently sealed it for the order.
func (s seal) open(sealed string, o Order, now time.Time) (digest string, ok bool) {
	stamp, rest, _ := strings.Cut(sealed, ".")
	_, digest, _ = strings.Cut(rest, ".")
	sec, err := strconv.ParseInt(stamp, 10, 64)
	at := time.Unix(sec, 0)
	recent := err == nil && now.Sub(at) < shownIs && !at.After(now)
	return digest, recent && hmac.Equal([]byte(sealed), []byte(s.on(o, digest, at)))
}

// asking is what the page of one order shows.
type asking struct {
	Order
	Lines  []string
	Seal   string
	Back   string
	By     string
	Proven string // the name that Tailscale proves, which replaces By
	Reason string
	Done   Result // what was done, once it was
	// Newest has the end of the history if Done is repeated, because a later change may have reverted that one.
	Newest requestList
	// Unanswered is set if etcd did not answer, and the same form may be sent again. MayBeDone adds that it had the change.
	Unanswered, MayBeDone bool
}

// changeTimeout replaces the server's timeout for an answer. A change makes several calls that each have their own
// timeout, and the caller has to learn how they ended.
const changeTimeout = 2 * time.Minute

func waitingForEtcd(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		//nolint:errcheck // a writer without deadlines needs none
		http.NewResponseController(w).SetWriteDeadline(time.Now().Add(changeTimeout))
		next(w, r)
	}
}

func orderOf(r *http.Request) (Order, error) {
	o := Order{r.FormValue("verb"), r.FormValue("host"), r.FormValue("in")}
	if !slices.Contains(verbs, o.Verb) {
		return o, fmt.Errorf("there is no %.50q to say; allowed: %s", o.Verb, strings.Join(verbs, ", "))
	}
	return o, nil
}

// ask shows what an order would do, and changes nothing.
func (s *server) ask(w http.ResponseWriter, r *http.Request) {
	o, err := orderOf(r)
	if err != nil {
		s.show(w, http.StatusBadRequest, asking{Order: o}, Question{}, err)
		return
	}
	q, err := s.Owner.Ask(r.Context(), o)
	if err != nil {
		s.show(w, statusOf(err), asking{Order: o}, Question{}, err)
		return
	}
	s.show(w, http.StatusOK, asking{Order: o, Proven: provenCallerOf(r).name}, q, nil)
}

// do makes the change that was shown, at most once.
func (s *server) do(w http.ResponseWriter, r *http.Request) {
	if err := r.ParseForm(); err != nil {
		http.Error(w, "page: "+err.Error(), http.StatusBadRequest)
		return
	}
	o, err := orderOf(r)
	a := asking{Order: o, Proven: provenCallerOf(r).name, By: r.PostForm.Get("by"), Reason: r.PostForm.Get("reason")}
	if err != nil {
		s.show(w, http.StatusBadRequest, a, Question{}, err)
		return
	}
	sealed := r.PostForm.Get("seal")
	digest, isValid := s.seal.open(sealed, o, time.Now())
	c, err := s.confirmationOf(r, a, digest)
	if err != nil {
		s.askAgain(w, r, http.StatusBadRequest, a, err)
		return
	}

	if isValid {
		a.Done, err = s.Owner.Do(r.Context(), c)
	} else {
		a.Done, err = s.recallExpired(r.Context(), c)
	}
	if err == nil {
		s.Log.Info("the owner's word through the page", "order", o.String(), "by", c.By.String(), "reason", c.Reason,
			"repeated", a.Done.Repeated)
		if a.Done.Repeated {
			a.Newest = s.readRequests(r.Context(), maxNewestRequests)
		}
		s.show(w, http.StatusOK, a, Question{}, nil)
		return
	}

	s.Log.Warn("the owner's word through the page failed", "order", o.String(), "by", c.By.String(), "err", err)
	code := statusOf(err)
	if code == http.StatusConflict {
		s.askAgain(w, r, code, a, err)
		return
	}
	// A new plan would wait for the same outage, and its digest could make the change a second time.
	a.Seal, a.Unanswered, a.MayBeDone = sealed, true, code == http.StatusGatewayTimeout
	s.show(w, code, a, Question{}, err)
}

// confirmationOf checks the name and the reason of a form.
func (s *server) confirmationOf(r *http.Request, a asking, digest string) (c Confirmation, err error) {
	c = Confirmation{Order: a.Order, Digest: digest}
	if c.Reason, err = action.CleanText(a.Reason); err != nil {
		return c, fmt.Errorf("nothing was done: your reason: %w", err)
	}
	c.By, err = s.authorOf(r, a.By, "the page")
	return c, err
}

var errExpiredForm = errors.New("nothing was changed: this form is older than ten minutes, or the controller has restarted")

// recallExpired answers a form that may change nothing. It may have made its change before: an outage that swallows
// the answer often ends the controller too.
func (s *server) recallExpired(ctx context.Context, c Confirmation) (Result, error) {
	earlier, err := s.Owner.Recall(ctx, c)
	if earlier.Repeated || err != nil && !errors.Is(err, errWrongDigest) {
		return earlier, err
	}
	return Result{}, errExpiredForm
}

// askAgain shows why a form was refused, with the present plan. If the order is impossible now, it says
// that instead.
func (s *server) askAgain(w http.ResponseWriter, r *http.Request, code int, a asking, why error) {
	switch q, err := s.Owner.Ask(r.Context(), a.Order); {
	case err != nil:
		s.show(w, statusOf(err), a, Question{}, err)
	case q.Not != nil:
		s.show(w, http.StatusConflict, a, q, nil)
	default:
		s.show(w, code, a, q, why)
	}
}

// statusOf returns 504 if the change may have been made, 503 if a read got no answer, and 409 for a refusal.
func statusOf(err error) int {
	switch {
	case errors.Is(err, errWrongDigest):
		return http.StatusBadRequest
	case errors.As(err, new(fleet.OutcomeUnknownError)):
		return http.StatusGatewayTimeout
	case errors.As(err, new(fleet.UnavailableError)), apiserver.Away(err):
		return http.StatusServiceUnavailable
	}
	return http.StatusConflict
}

// show is the page of one order: what would be done with a form to say yes, or what was.
func (s *server) show(w http.ResponseWriter, code int, a asking, q Question, err error) {
	v := shown{Model: Model{Host: s.Host, now: time.Now()}, Page: "ask", Title: a.Order.String(), Ask: &a}
	a.Back = "/"
	if a.Host != "" && a.In == "" {
		a.Back = "/hosts/" + url.PathEscape(a.Host)
	}
	if a.Lines = q.Lines; len(q.Lines) > 0 && q.Not == nil {
		a.Seal = s.seal.on(a.Order, q.Digest, v.now)
	}
	if q.Not != nil {
		v.Error = q.Not.Error()
	}
	if err != nil {
		v.Error = err.Error()
	}
	s.render(w, code, v)
}

// from is where a request comes from: its address, and the key that it has shown where
// keys are asked for.
func from(r *http.Request) string {
	if r.TLS != nil && len(r.TLS.PeerCertificates) > 0 {
		if f, err := identity.FingerprintOf(r.TLS.PeerCertificates[0].PublicKey); err == nil {
			return f.String() + " at " + r.RemoteAddr
		}
	}
	return r.RemoteAddr
}
