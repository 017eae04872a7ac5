package kube

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	core "k8s.io/api/core/v1"
	events "k8s.io/api/events/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"suffrage/internal/base/text"
	"suffrage/internal/rules/event"
)

// Reasons of Events on Nodes. They are stable, and docs/4-operate/kubernetes.md explains them.
const (
	VerdictChanged    = "VerdictChanged"
	DecisionChanged   = "DecisionChanged"
	ReadsChanged      = "ReadsChanged"
	StepBegun         = "StepBegun"
	OperationEnded    = "OperationEnded"
	RefusalLasts      = "RefusalLasts"
	MarkChanged       = "MarkChanged"
	MarkMistaken      = "MarkMistaken"
	MaintenanceBegun  = "MaintenanceBegun"
	MaintenanceEnded  = "MaintenanceEnded"
	RolloutBegun      = "RolloutBegun"
	RolloutProgressed = "RolloutProgressed"
	RolloutEnded      = "RolloutEnded"
)

// eventActions has the kinds of events that go to Nodes, each with the action that an Event must name.
var eventActions = map[string]string{
	VerdictChanged: "Judge", DecisionChanged: "Decide", StepBegun: "Operate", OperationEnded: "Operate", RefusalLasts: "Refuse",
	MaintenanceBegun: "Maintain", MaintenanceEnded: "Maintain", RolloutBegun: "RollOut", RolloutProgressed: "RollOut", RolloutEnded: "RollOut",
	MarkChanged: "Mark", MarkMistaken: "Hold", ReadsChanged: "Judge",
}

// Reasons returns all reasons of Events.
func Reasons() []string { return slices.Sorted(maps.Keys(eventActions)) }

// nodeEvent is an event for one Node.
type nodeEvent struct {
	event.Event
	node string
}

const (
	// Reporter is the reportingController of all Events.
	Reporter = "suffrage.io/controller"
	// eventNamespace is where Events of objects without a namespace have to be.
	eventNamespace = "default"
	// maxNote is the API server's bound, in bytes.
	maxNote = 1024
)

// eventSeries is an Event whose repeats are counted.
type eventSeries struct {
	name  string
	count int32
	at    time.Time
}

// seriesCache holds the Events in which this controller counts repeats. A late repeat becomes a new
// Event, because the API server forgets the first after an hour.
type seriesCache map[string]eventSeries

// seriesMaxAge is how long after its last repeat an Event still counts further ones.
const seriesMaxAge = 45 * time.Minute

// dropExpired forgets the Events whose last repeat is older than seriesMaxAge.
func (c seriesCache) dropExpired(now time.Time) {
	for key, s := range c {
		if now.Sub(s.at) > seriesMaxAge {
			delete(c, key)
		}
	}
}

// emitEvent creates an Event on the Node. If it repeats a recent Event, it raises that one's count
// instead.
func (n *Nodes) emitEvent(ctx context.Context, cache seriesCache, node meta.PartialObjectMetadata, instance string, e nodeEvent) error {
	cache.dropExpired(e.At)
	key := fmt.Sprint(e.node, " ", e.Kind, " ", cmp.Or(e.Series, e.Key))
	if s, ok := cache[key]; ok {
		s.count, s.at = s.count+1, e.At
		err := n.updateEventCount(ctx, s)
		if err == nil {
			cache[key] = s
		}
		if !apierrors.IsNotFound(err) {
			return err
		}
		delete(cache, key) // somebody deleted it
	}
	name := eventName(node, e)
	err := n.createEvent(ctx, name, node, instance, e)
	if err == nil || apierrors.IsAlreadyExists(err) { // created already, maybe by another controller
		cache[key] = eventSeries{name, 1, e.At}
		return nil
	}
	return err
}

// eventName returns the name of an Event's object. It is the same on every controller, so the next
// leader creates no duplicate.
func eventName(node meta.PartialObjectMetadata, e nodeEvent) string {
	sum := sha256.Sum256([]byte(string(node.UID) + " " + string(e.Kind) + " " + e.node + e.Key))
	return text.Cut(node.Name, 200) + "." + hex.EncodeToString(sum[:8])
}

// createEvent creates a new Event about a Node. instance is the host of the reporting controller.
func (n *Nodes) createEvent(ctx context.Context, name string, node meta.PartialObjectMetadata, instance string, e nodeEvent) error {
	kind := core.EventTypeNormal
	if e.Warning {
		kind = core.EventTypeWarning
	}
	body, err := json.Marshal(events.Event{
		TypeMeta:            meta.TypeMeta{APIVersion: "events.k8s.io/v1", Kind: "Event"},
		ObjectMeta:          meta.ObjectMeta{Name: name, Namespace: eventNamespace},
		EventTime:           meta.NewMicroTime(e.At),
		ReportingController: Reporter, ReportingInstance: text.Cut(instance, 128),
		Action: eventActions[string(e.Kind)], Reason: string(e.Kind), Type: kind,
		Regarding: core.ObjectReference{APIVersion: "v1", Kind: "Node", Name: node.Name, UID: node.UID},
		Note:      text.Cut(text.Line(e.Text), maxNote),
	})
	if err != nil {
		return err
	}
	return n.events.Verb("POST").Namespace(eventNamespace).Resource("events").SetHeader("Content-Type", "application/json").Body(body).Do(ctx).Error()
}

// updateEventCount writes the count and the time of the last repeat into an existing Event.
func (n *Nodes) updateEventCount(ctx context.Context, s eventSeries) error {
	body, err := json.Marshal(map[string]any{"series": events.EventSeries{Count: s.count, LastObservedTime: meta.NewMicroTime(s.at)}})
	if err != nil {
		return err
	}
	return n.events.Verb("PATCH").Namespace(eventNamespace).Resource("events").Name(s.name).
		SetHeader("Content-Type", string(types.MergePatchType)).Body(body).Do(ctx).Error()
}

// writeAnnotations replaces the annotations in which the controller reports on a Node.
func (n *Nodes) writeAnnotations(ctx context.Context, node string, s nodeAnnotations) error {
	body, err := json.Marshal(s.mergePatch())
	if err != nil {
		return err
	}
	return n.api.Verb("PATCH").Resource("nodes").Name(node).SetHeader("Content-Type", string(types.MergePatchType)).
		SetHeader("Accept", "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1").Body(body).Do(ctx).Error()
}
