package memtest

import (
	"encoding/binary"
	"hash/maphash"
	"math"
	"reflect"
	"testing"

	"suffrage/fitness"
	"suffrage/membership"
)

// cache saves the exhaustive tests from repeating work. Their runs differ in one or two faults, so
// most rounds have inputs that were decided before, and Decide is pure.
type cache struct {
	decisions map[cacheKey]membership.Decision
	steps     map[string]bool // that any run has reached
	seed      maphash.Seed
	encoded   []byte
}

type cacheKey struct {
	inputs uint64
	record bool
}

func newCache() *cache {
	return &cache{decisions: map[cacheKey]membership.Decision{}, steps: map[string]bool{}, seed: maphash.MakeSeed()}
}

// attach makes a controller use the cache.
func (c *cache) attach(p *Controller) {
	decide := p.decide
	p.decide = func(in membership.Inputs, record bool) membership.Decision {
		c.encoded = c.encode(c.encoded[:0], reflect.ValueOf(&in))
		key := cacheKey{maphash.Bytes(c.seed, c.encoded), record}
		d, known := c.decisions[key]
		if !known {
			if len(c.decisions) > 5000 {
				clear(c.decisions)
			}
			d = decide(in, record)
			c.decisions[key] = d
			p.read, p.members, p.hosts = nil, nil, nil // the decision may point into them
		}
		return d
	}
}

// encode appends every field of v, so a new field of the inputs needs no change here.
func (c *cache) encode(b []byte, v reflect.Value) []byte {
	if v.IsZero() {
		return append(b, 0)
	}
	switch b = append(b, 1); v.Kind() {
	case reflect.Bool:
	case reflect.String:
		b = append(append(b, v.String()...), 0)
	case reflect.Pointer:
		b = c.encode(b, v.Elem())
	case reflect.Struct:
		if v.Type() == reflect.TypeFor[fitness.Reading]() { // most of the inputs, and faster this way
			return binary.LittleEndian.AppendUint64(b, maphash.Comparable(c.seed, *v.Addr().Interface().(*fitness.Reading)))
		}
		for i := range v.NumField() {
			b = c.encode(b, v.Field(i))
		}
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			b = c.encode(b, v.Index(i))
		}
		b = append(b, 2)
	case reflect.Map:
		for entry := v.MapRange(); entry.Next(); {
			b = c.encode(c.encode(b, entry.Key()), entry.Value())
		}
		b = append(b, 2)
	case reflect.Float32, reflect.Float64:
		b = binary.LittleEndian.AppendUint64(b, math.Float64bits(v.Float()))
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		b = binary.AppendVarint(b, v.Int())
	default:
		b = binary.AppendUvarint(b, v.Uint())
	}
	return b
}

func TestCacheChangesNoRun(t *testing.T) {
	for _, k := range allKinds() {
		cached := cachedKind{k, newCache()}
		for i, what := range []string{"crash", "freeze", "fails", "unanswered", "late"} {
			f := fault{what, 7 - i}
			if got, want := ran(t, cached, "soak", f), ran(t, cachedKind{kind: k}, "soak", f); got.Trace(1<<20) != want.Trace(1<<20) || !reflect.DeepEqual(got.History, want.History) {
				t.Errorf("%s, %s: with the cache\n%s\nwithout it\n%s", k, f, got.Trace(80), want.Trace(80))
			}
		}
	}
}
