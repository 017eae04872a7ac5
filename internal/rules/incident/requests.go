package incident

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"time"
)

const (
	// maxPrefixes limits the memory. A large cluster has a few hundred kinds of objects.
	maxPrefixes = 1000
	// shownPrefixes is how many of them a Past has.
	shownPrefixes = 10
)

// SlowRequests sums up etcd's warnings "apply request took too long" for one kind of object. A slow disk or a missing leader causes
// these warnings too, so they alone blame no client.
type SlowRequests struct {
	// Prefix begins the keys, such as "/registry/pods/". It never has the name of an object.
	Prefix string
	// Count counts the warnings. Reads are among them, and Lists are the reads of more than one key.
	Count int
	Reads int
	Lists int
	// Keys and Bytes are the sums over the answers.
	Keys  int64
	Bytes int64
	// Total and Longest are the times of the requests.
	Total   time.Duration
	Longest time.Duration
	// Newest is the time of the last warning.
	Newest time.Time
}

var (
	// keyPrefix finds the kind of object in a request. Only the name of an API group has a dot, and the kind follows it.
	keyPrefix  = regexp.MustCompile(`key:"(/registry/(?:[a-z0-9-]{1,63}(?:\.[a-z0-9-]{1,63}){1,5}/)?[a-z0-9-]{1,63})`)
	readPrefix = regexp.MustCompile(`^key:"(?:[^"\\]|\\.)*"( +range_end:)?`)
	keysSent   = regexp.MustCompile(`range_response_count:(\d{1,12})`)
	bytesSent  = regexp.MustCompile(`size:(\d{1,12})$`)
)

func (r *Reader) countRequest(at time.Time, took time.Duration, request, response string) {
	if r.options.Now.Sub(at) > Recent {
		return
	}
	m := keyPrefix.FindStringSubmatch(request)
	if m == nil {
		return
	}

	prefix := m[1] + "/"
	sum := r.requests[prefix]
	if sum == nil {
		if len(r.requests) >= maxPrefixes {
			return
		}
		sum = &SlowRequests{Prefix: prefix}
		r.requests[prefix] = sum
	}

	sum.Count++
	sum.Total += took
	sum.Longest = max(sum.Longest, took)
	sum.Keys += findNumber(keysSent, response)
	sum.Bytes += findNumber(bytesSent, response)
	if at.After(sum.Newest) {
		sum.Newest = at
	}

	if read := readPrefix.FindStringSubmatch(request); read != nil {
		sum.Reads++
		if read[1] != "" {
			sum.Lists++
		}
	}
}

func findNumber(pattern *regexp.Regexp, s string) int64 {
	m := pattern.FindStringSubmatch(s)
	if m == nil {
		return 0
	}
	n, _ := strconv.ParseInt(m[1], 10, 64) // the patterns allow only 12 digits
	return n
}

func (r *Reader) slowestRequests() (sums []SlowRequests) {
	for _, sum := range r.requests {
		sums = append(sums, *sum)
	}
	slices.SortFunc(sums, func(a, b SlowRequests) int {
		return cmp.Or(cmp.Compare(b.Total, a.Total), cmp.Compare(a.Prefix, b.Prefix))
	})
	return sums[:min(len(sums), shownPrefixes)]
}
