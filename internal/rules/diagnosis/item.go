package diagnosis

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
	"suffrage/membership"
)

// Severity is how much something matters. Each view gives each severity one colour.
type Severity int

// The severities, the mildest first.
const (
	// Fine: nothing is wrong.
	Fine Severity = iota
	// Notice: it is planned, passes by itself, or is the owner's choice.
	Notice
	// Warning: something is slow or broken, or waits for the owner.
	Warning
	// Danger: the quorum, the data or the backups are at risk.
	Danger
)

// String is "fine", "notice", "warning" or "danger".
func (s Severity) String() string { return [...]string{"fine", "notice", "warning", "danger"}[s] }

// Item is one thing that the owner should know. Each of its parts may be empty.
type Item struct {
	Severity Severity
	// Hosts are those that it is about.
	Hosts []string
	// Problem says what is wrong, where, and what that costs. Response says what Suffrage does about it, or would do. Both
	// are whole sentences.
	Problem  advice.Text
	Response string
	// Steps are what the owner can do, the first one first. Each is a clause, and most end with a command.
	Steps []advice.Text
	// Codes are those of the refusals that it tells of, for links to the manual.
	Codes []membership.Code
	// HasPlan is set if it tells of the decision's plan.
	HasPlan bool

	// hasObstacle is set once the response has named an obstacle to its last offer.
	hasObstacle bool
	// isUnderWay is set if it tells of work that goes on without the owner.
	isUnderWay bool
	// isBeingCured is set if Suffrage ends the trouble by itself. hasLoss is set if that costs the owner something.
	isBeingCured, hasLoss bool
	// waits is set if a step is for a refusal that ends by itself. afterWait says what Suffrage does then.
	waits     bool
	afterWait string
	// laterOffer names hosts that could take a vote, but are refused now. It is told after their obstacles.
	laterOffer string
	// caveats are told after all else.
	caveats []membership.Caution
}

// NeedsOwner reports whether the item has a step, a loss, or a trouble that Suffrage does not end by itself.
func (i Item) NeedsOwner() bool {
	isLeftToOwner := i.Severity == Danger || i.Severity == Warning && !i.isBeingCured
	return isLeftToOwner || i.hasLoss || len(i.Steps) > 0 || i.Problem.Has()
}

// Text is the problem and the response as one paragraph.
func (i Item) Text() advice.Text { return joinSentences(i.Problem, advice.From(i.Response)) }

// Reassured says that work under way needs no command. A view uses it if it cannot say so of all items.
func (i Item) Reassured() Item {
	if i.isUnderWay && !i.NeedsOwner() {
		i.respond("This needs nothing from you.")
	}
	return i
}

// AddSteps adds a next step. Each clause that follows a semicolon between two parts becomes a step of its own. A drastic step
// never shares its arrow with a gentle one.
func (i *Item) AddSteps(next advice.Text) {
	gentle, drastic := next.SplitDrastic()
	for _, steps := range slices.Insert(drastic, 0, gentle) {
		i.addClauses(steps)
	}
}

func (i *Item) addClauses(next advice.Text) {
	var step advice.Text
	for _, part := range next {
		if rest, beginsClause := strings.CutPrefix(part.Words, "; "); beginsClause {
			i.addStep(step)
			step, part.Words = nil, rest
		}
		if part.Words != "" || part.Command != nil {
			step = append(step, part)
		}
	}
	i.addStep(step)
}

// addStepsOf adds the next step of a refusal.
func (i *Item) addStepsOf(r membership.Refusal) {
	i.AddSteps(r.NextStep())

	endsByWaiting := r.Kind == membership.Hold && !slices.Contains(holdsWithoutWait, r.Code)
	if endsByWaiting || r.IsLongWait {
		i.waits = true
	}
}

// holdsWithoutWait are the refusals that may end by themselves, but whose step is not to wait.
var holdsWithoutWait = []membership.Code{
	membership.Pinned, membership.Paused, membership.DownOnPurpose, membership.OrderFailing, membership.PairUnreachable,
	membership.VoterUnhealthy,
}

func (i *Item) addStep(step advice.Text) {
	if len(step) > 0 && !i.hasStep(step) {
		i.Steps = append(i.Steps, step)
	}
}

func (i Item) hasStep(step advice.Text) bool {
	return slices.ContainsFunc(i.Steps, func(s advice.Text) bool { return s.Plain() == step.Plain() })
}

// tell adds sentences to the problem.
func (i *Item) tell(sentences ...string) {
	for _, s := range sentences {
		i.Problem = joinSentences(i.Problem, advice.From(s))
	}
}

// respond adds sentences to the response.
func (i *Item) respond(sentences ...string) {
	for _, s := range sentences {
		i.Response = strings.TrimSpace(i.Response + " " + s)
	}
}

func joinSentences(first, second advice.Text) advice.Text {
	if len(first) == 0 || len(second) == 0 {
		return slices.Concat(first, second)
	}
	return advice.Textf("%s %s", first, second)
}

// Sentence makes a sentence of a clause.
func Sentence(v membership.View, clause string) string {
	if clause = Capitalize(v, clause); clause == "" || strings.HasSuffix(clause, ".") {
		return clause
	}
	return clause + "."
}

// Capitalize begins a text with a capital letter, unless it begins with the name of a host, a member or a program.
func Capitalize(v membership.View, text string) string {
	word := text
	if end := strings.IndexAny(text, " ',:"); end >= 0 {
		word = text[:end]
	}

	isHost := slices.ContainsFunc(v.Hosts, func(h membership.Host) bool { return h.Name == word })
	isMember := slices.ContainsFunc(v.Members, func(m membership.Member) bool { return m.Label() == word })
	isName := word == "etcd" || strings.ContainsFunc(word, func(r rune) bool { return !unicode.IsLetter(r) })
	if word == "" || isHost || isMember || isName {
		return text
	}
	first, size := utf8.DecodeRuneInString(text)
	return string(unicode.ToUpper(first)) + text[size:]
}

// subject is one host or several, as a sentence names them.
type subject []string

func (s subject) String() string { return text.JoinNames(s) }

// choose returns the words for one host, or those for several.
func (s subject) choose(one, several string) string {
	return text.ByNumber(len(s), one, several)
}

// possessive is "h3's link" or "the links of h1 and h2".
func (s subject) possessive(thing string) string {
	return s.choose(s.String()+"'s "+thing, "the "+thing+"s of "+s.String())
}

// take removes the elements that match from a list, and returns them.
func take[T any](list *[]T, matches func(T) bool) (taken []T) {
	var left []T
	for _, x := range *list {
		if matches(x) {
			taken = append(taken, x)
		} else {
			left = append(left, x)
		}
	}
	*list = left
	return taken
}
