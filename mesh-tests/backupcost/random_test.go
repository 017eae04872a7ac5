package backupcost

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"

	"k8s.io/apimachinery/pkg/types"
)

// random draws the parts in which objects differ.
type random struct {
	*rand.Rand
	vocabulary []string
	frequency  *rand.Zipf
}

func newRandom(source rand.Source) random {
	r := random{Rand: rand.New(source), vocabulary: make([]string, 20_000)}
	r.frequency = rand.NewZipf(r.Rand, 1.1, 4, uint64(len(r.vocabulary)-1))
	for i := range r.vocabulary {
		for range 2 + r.IntN(3) {
			r.vocabulary[i] += r.letters("bcdfghklmnprstvw", 1) + r.letters("aeiou", 1)
		}
	}
	return r
}

func (r random) letters(alphabet string, n int) string {
	out := make([]byte, n)
	for i := range out {
		out[i] = alphabet[r.IntN(len(alphabet))]
	}
	return string(out)
}

func (r random) bytes(n int) []byte {
	out := make([]byte, n)
	for i := range out {
		out[i] = byte(r.Uint32())
	}
	return out
}

// word draws some words often, and most of them seldom.
func (r random) word() string { return r.vocabulary[r.frequency.Uint64()] }

func (r random) hex(n int) string { return r.letters("0123456789abcdef", n) }

// suffix is what Kubernetes appends to a generated name.
func (r random) suffix(n int) string { return r.letters("bcdfghjklmnpqrstvwxz2456789", n) }

func (r random) ip() string { return fmt.Sprintf("10.42.%d.%d", r.IntN(256), r.IntN(256)) }

func (r random) image() string {
	return fmt.Sprintf("registry.example/%s/%s:v%d.%d.%d", r.word(), r.word(), r.IntN(4), r.IntN(30), r.IntN(10))
}

func (r random) uid() types.UID {
	return types.UID(strings.Join([]string{r.hex(8), r.hex(4), "4" + r.hex(3), r.hex(4), r.hex(12)}, "-"))
}

// size is log-normal: most values are small, and a few are many times larger than the median.
func (r random) size(median int) int {
	return min(int(float64(median)*math.Exp(r.NormFloat64()))+1, 100*median)
}

// setting is a value in a config file or a variable.
func (r random) setting() string {
	switch r.IntN(4) {
	case 0:
		return fmt.Sprint(r.IntN(10_000))
	case 1:
		return fmt.Sprintf("https://%s.%s.svc:%d/%s", r.word(), r.word(), 8000+r.IntN(2000), r.word())
	case 2:
		return fmt.Sprint(r.IntN(2) == 0)
	}
	return r.word()
}

func (r random) configFile(size int) string {
	var text strings.Builder
	for text.Len() < size {
		fmt.Fprintf(&text, "%s%s_%s: %s\n", strings.Repeat("  ", r.IntN(4)), r.word(), r.word(), r.setting())
	}
	return text.String()
}
