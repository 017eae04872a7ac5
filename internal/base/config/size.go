package config

import (
	"fmt"
	"math"
	"reflect"
	"regexp"
	"strconv"
)

// An int64 in the settings is a number of bytes.
var (
	sizeType = reflect.TypeFor[int64]()
	sizeForm = regexp.MustCompile(`^((?:0|[1-9][0-9]*)(?:\.[0-9]+)?) ?([A-Za-z]+)$`)
)

// sizeUnits are our own units and those of Kubernetes. GB is missing, because people mean both sizes by it.
var sizeUnits = map[string]int64{
	"KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30, "TiB": 1 << 40,
	"Ki": 1 << 10, "Mi": 1 << 20, "Gi": 1 << 30, "Ti": 1 << 40,
	"k": 1e3, "M": 1e6, "G": 1e9, "T": 1e12,
}

// parseSize reads a number with a unit, such as 1.5Gi, and rounds it to whole bytes.
func parseSize(text string) (bytes int64, ok bool) {
	parts := sizeForm.FindStringSubmatch(text)
	if parts == nil {
		return 0, false
	}

	const maxExact = 1 << 53 // a float64 has every whole number up to here
	count, err := strconv.ParseFloat(parts[1], 64)
	unit, known := sizeUnits[parts[2]]
	size := math.Round(count * float64(unit))
	if err != nil || !known || size > maxExact {
		return 0, false
	}
	return int64(size), true
}

// Size writes a number of bytes exactly, in the largest unit that fits. The shared settings have this form.
func Size(n int64) string {
	for _, name := range []string{"GiB", "MiB", "KiB"} {
		if unit := sizeUnits[name]; n > 0 && n%unit == 0 && n/unit < 1e7 {
			return fmt.Sprintf("%d%s", n/unit, name)
		}
	}
	return strconv.FormatInt(n, 10)
}
