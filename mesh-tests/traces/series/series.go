// Package series loads recorded round trips and fsync times, or generates similar ones.
//
// A folder has the files rtt-NAME.txt and fsync-NAME.txt, with one number of milliseconds a line.
package series

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// RTT returns the round trips of a link, one a second. A negative one is a lost packet.
// If dir is empty, the series is generated, and is the same each time.
func RTT(dir, name string) ([]time.Duration, error) {
	if dir == "" {
		return generate(links, "link", name)
	}
	return load(filepath.Join(dir, "rtt-"+name+".txt"), -1)
}

// Fsync returns the fsync times of a disk. Their order means nothing, so draw from them at random.
// If dir is empty, they are generated.
func Fsync(dir, name string) ([]time.Duration, error) {
	if dir == "" {
		return generate(disks, "disk", name)
	}
	return load(filepath.Join(dir, "fsync-"+name+".txt"), 0)
}

func load(file string, least float64) ([]time.Duration, error) {
	const day = 24 * 3600 * 1000
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	var out []time.Duration
	for i, line := range strings.Split(strings.TrimRight(string(text), "\r\n"), "\n") {
		ms, err := strconv.ParseFloat(strings.TrimSpace(line), 64)
		if err != nil || !(ms >= least && ms <= day) {
			return nil, fmt.Errorf("%s:%d: found %.20q; write milliseconds from %g to %d", file, i+1, line, least, day)
		}
		out = append(out, millis(ms))
	}
	return out, nil
}

func millis(ms float64) time.Duration { return time.Duration(ms * float64(time.Millisecond)) }
