package membership

import (
	"fmt"
	"strconv"

	"suffrage/internal/base/advice"
)

// MarkMistake is a label or an annotation on a Node that the owner has probably meant as a mark. Until that is corrected,
// the host keeps its vote if it has one, and gets none otherwise.
type MarkMistake struct {
	// IsLabel is true for a label, and false for an annotation.
	IsLabel bool `json:"is_label,omitempty"`
	// Key and Value are as on the Node. A long value is cut.
	Key   string `json:"key"`
	Value string `json:"value"`
	// MeantKey and MeantValue are the annotation that the owner probably wants.
	MeantKey   string `json:"meant_key"`
	MeantValue bool   `json:"meant_value"`
}

// String says what is wrong.
func (m MarkMistake) String() string {
	switch {
	case m.IsLabel:
		return fmt.Sprintf("%s is a label, but a mark has to be an annotation", m.Key)
	case m.Key != m.MeantKey:
		return fmt.Sprintf("the annotation %s is not a mark", m.Key)
	}
	return fmt.Sprintf("the annotation %s is %s, but has to be true or false", m.Key, strconv.Quote(m.Value))
}

// Correction returns the commands that set what the owner has probably meant. The mark comes first, so that the host is
// never without it.
func (m MarkMistake) Correction(node string) advice.Text {
	set := advice.Run("kubectl annotate --overwrite node %s %s=%s", node, m.MeantKey, strconv.FormatBool(m.MeantValue))
	switch {
	case m.IsLabel:
		return advice.Textf("%s, then: %s", set, advice.Run("kubectl label node %s %s-", node, m.Key))
	case m.Key != m.MeantKey:
		return advice.From(set.With(m.Key + "-"))
	}
	return advice.From(set)
}

// Warning says in one sentence what is wrong on a host's Node, what that does, and how to correct it.
func (m MarkMistake) Warning(node string) advice.Text {
	return advice.Textf("%s keeps its present role, because on its Node %s; to correct that, run %s", node, m.String(), m.Correction(node))
}

// unpinAdvice returns the commands that remove a host's pin, wherever the owner has set it.
func (h *Host) unpinAdvice() advice.Text {
	switch {
	case h.Node == nil:
	case h.Node.MarkMistake != nil:
		return h.Node.MarkMistake.Correction(h.Name)
	case h.Node.Pinned: // if a command has pinned it too, the next advice says so
		return advice.From(advice.Run("kubectl annotate node %s suffrage.io/pinned-", h.Name))
	}
	return advice.From(advice.Run("suffrage host unpin %s", h.Name))
}
