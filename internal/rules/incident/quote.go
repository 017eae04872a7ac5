package incident

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

const (
	// quoteTime is how far back from a trouble the lines of its quote go.
	quoteTime = 2 * time.Minute
	// maxErrors limits the different errors that one quote counts.
	maxErrors = 64
)

// Quote is what a log says at the time of a trouble, whether or not its lines are known. Each text is one line without secrets.
type Quote struct {
	// Repeated is the error that came most often in the two minutes before. It is absent if none came twice.
	Repeated string `json:"repeated,omitempty"`
	// Repeats is how often it came.
	Repeats int `json:"repeats,omitempty"`
	// LastLines are at most two, the older one first.
	LastLines []string `json:"last_lines,omitempty"`
}

// orNil returns nil for an empty quote.
func (q *Quote) orNil() *Quote {
	if q == nil || q.Repeated == "" && len(q.LastLines) == 0 {
		return nil
	}
	return q
}

// Without returns the quote without a line that is told elsewhere.
func (q *Quote) Without(line string) *Quote {
	if q == nil {
		return nil
	}

	isTold := func(other string) bool { return hasSameWords(line, other) }
	rest := &Quote{LastLines: slices.DeleteFunc(slices.Clone(q.LastLines), isTold)}
	if !isTold(q.Repeated) {
		rest.Repeated, rest.Repeats = q.Repeated, q.Repeats
	}
	return rest.orNil()
}

// tone is the sort of a line that a quote can have.
type tone int

const (
	// notice is a line in a known format that is no error.
	notice tone = iota
	failure
	// plain has no known format, as the words of a shell or a dump of Go's runtime.
	plain
	// systemds is what systemd says about the unit.
	systemds
)

// remark is the message of one line. Its text is empty if the line is not worth quoting.
type remark struct {
	text string
	tone tone
}

// quoter makes the quote for one sign. It takes the lines before that sign, newest first.
type quoter struct {
	kind  Kind
	at    time.Time
	quote *Quote

	// last has the two newest lines. blockStart is the first of the plain lines with which the log ends.
	last       []string
	blockStart string
	isInBlock  bool
	// lastError and ofSystemd are the newest of their tone.
	lastError, ofSystemd string

	errors map[string]*repeatedError
	most   *repeatedError
}

type repeatedError struct {
	// text is that of the newest.
	text  string
	count int
}

func newQuoter(k Kind, at time.Time) *quoter {
	return &quoter{kind: k, at: at, quote: &Quote{}, isInBlock: true, errors: map[string]*repeatedError{}}
}

// reaches reports whether a line of that time belongs to the quote.
func (q *quoter) reaches(at time.Time) bool { return !at.After(q.at) && q.at.Sub(at) <= quoteTime }

func (q *quoter) add(r remark) {
	if r.text == "" {
		return
	}
	if len(q.last) < 2 {
		q.last = append(q.last, r.text)
	}

	q.isInBlock = q.isInBlock && r.tone == plain
	if q.isInBlock {
		q.blockStart = r.text
	}

	switch r.tone {
	case systemds:
		q.ofSystemd = cmp.Or(q.ofSystemd, r.text)
	case failure:
		q.lastError = cmp.Or(q.lastError, r.text)
		q.countError(r.text)
	}
}

func (q *quoter) countError(text string) {
	key := findRoot(text)
	e := q.errors[key]
	if e == nil {
		if len(q.errors) >= maxErrors {
			return
		}
		e = &repeatedError{text: text}
		q.errors[key] = e
	}

	e.count++
	if q.most == nil || e.count > q.most.count {
		q.most = e
	}
}

func hasSameWords(a, b string) bool {
	return a == b || dropFigures(a) == dropFigures(b)
}

// findRoot returns the end of a chain of errors, without figures. The start differs between repeats, because it names the object.
func findRoot(text string) string {
	root := text[strings.LastIndex(text, ": ")+1:]
	return dropFigures(root[:min(len(root), maxReason)])
}

// finish fills the quote.
func (q *quoter) finish(makeSafe func(string) string) {
	var repeated string
	if q.most != nil && q.most.count > 1 {
		repeated = q.most.text
		q.quote.Repeated, q.quote.Repeats = makeSafe(repeated), q.most.count
	}

	for _, line := range q.chooseLastLines() {
		if line != "" && line != repeated {
			q.quote.LastLines = append(q.quote.LastLines, makeSafe(line))
		}
	}
}

// chooseLastLines returns the line that tells most, and then the last one. The last one is often only a consequence.
func (q *quoter) chooseLastLines() []string {
	// A fatal line is the last one itself.
	if q.kind == fatal {
		return []string{cmp.Or(q.ofSystemd, q.lastError)}
	}
	if len(q.last) == 0 {
		return nil
	}

	last := q.last[0]
	for _, earlier := range []string{q.ofSystemd, q.blockStart, q.lastError, q.last[len(q.last)-1]} {
		if earlier != "" && !hasSameWords(earlier, last) {
			return []string{earlier, last}
		}
	}
	return []string{last}
}
