package etcd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/rtt"
	"suffrage/membership"
	"suffrage/probes"
)

// Trips reads the round trips that members measure among themselves, from their metrics pages. It is for
// fleets without agents. Set Config and Window before use. One goroutine uses it at a time.
type Trips struct {
	Config Config
	// Window is for how long figures count.
	Window time.Duration

	scrapes map[string][]tripScrape // by member ID, the oldest first
	last    membership.Trips
	next    time.Time
}

// tripScrape has a member's round-trip histograms at one moment, by the ID of the other member.
type tripScrape struct {
	at    time.Time
	trips map[string]probes.Histogram
}

// minRecentTrips is how many figures of a pair are enough to leave out all older ones. A pair
// has 20 in five minutes.
const minRecentTrips = 8

// Fill writes the round trips between the responding members into the view. It reads their metrics at most
// twenty times in a window.
func (t *Trips) Fill(ctx context.Context, v *membership.View) {
	now := time.Now()
	if now.Before(t.next) {
		v.Trips = new(t.last)
		return
	}
	t.next = now.Add(t.Window / 20)
	got, errs := t.scrapeMembers(ctx, v.Members)
	scrapes := map[string][]tripScrape{}
	t.last = membership.Trips{Pairs: []membership.Trip{}, Errors: errs}
	watched := t.Window
	for _, id := range slices.Sorted(maps.Keys(got)) {
		all := t.scrapes[id]
		if len(all) > 0 && countersWereReset(got[id], all[len(all)-1].trips) {
			all = nil
		}
		all = append(all, tripScrape{now, got[id]})
		for len(all) > 1 && now.Sub(all[1].at) >= t.Window {
			all = all[1:]
		}
		scrapes[id] = all
		watched = min(watched, now.Sub(all[0].at))
		for _, to := range slices.Sorted(maps.Keys(got[id])) {
			h := got[id][to]
			if d, ok := h.Since(all[0].trips[to]); ok && d.Count >= minRecentTrips {
				h = d
			}
			if h.Count > 0 {
				least, most := lowerQuartile(h)
				t.last.Pairs = append(t.last.Pairs, membership.Trip{From: id, To: to, Least: least, Most: most})
			}
		}
	}
	if len(t.last.Pairs) == 0 {
		watched = 0
	}
	t.scrapes, t.last.Watched = scrapes, fitness.Duration(watched)
	v.Trips = new(t.last)
}

// scrapeMembers returns the round-trip histograms of the responding members by ID, and an error text for
// each one that failed.
func (t *Trips) scrapeMembers(ctx context.Context, members []membership.Member) (map[string]map[string]probes.Histogram, []string) {
	ctx, cancel := rtt.WithTimeout(ctx, t.Config.Timeout.Std(), 3*(rtt.Connect+rtt.Request)) // a long page, at several URLs
	defer cancel()
	var mu sync.Mutex
	got, errs := map[string]map[string]probes.Histogram{}, []string(nil)
	var wg sync.WaitGroup
	for _, m := range members {
		if !m.Responding {
			continue
		}
		wg.Go(func() {
			trips, err := t.scrapeMember(ctx, m)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				errs = append(errs, m.Label()+": "+err.Error())
				return
			}
			got[m.ID] = trips
		})
	}
	wg.Wait()
	slices.Sort(errs)
	return got, errs
}

// scrapeMember reads one member's round-trip histograms. It tries the pages in the settings, or its client
// URLs if there are none.
func (t *Trips) scrapeMember(ctx context.Context, m membership.Member) (map[string]probes.Histogram, error) {
	pages := t.Config.Metrics
	if len(pages) == 0 {
		for _, u := range m.ClientURLs[:min(len(m.ClientURLs), maxURLs)] {
			pages = append(pages, strings.TrimSuffix(u, "/")+"/metrics")
		}
	}
	var errs []error
	for _, page := range pages {
		body, id, err := t.Config.Page(ctx, page)
		switch {
		case err != nil:
			errs = append(errs, err)
		case id == m.ID:
			return probes.ParsePeerTrips(bytes.NewReader(body))
		}
	}
	return nil, cmp.Or(errors.Join(errs...), fmt.Errorf("none of %s is its metrics page; name it in etcd.metrics", strings.Join(pages, ", ")))
}

// countersWereReset reports whether a member's histograms have started again from zero, as after a restart.
func countersWereReset(now, before map[string]probes.Histogram) bool {
	for to, h := range before {
		if n, there := now[to]; there {
			if _, ok := n.Since(h); !ok {
				return true
			}
		}
	}
	return false
}

// lowerQuartile returns the bounds of the bucket with the median of the faster half. etcd measures that half
// over an open connection, so it takes one round trip. The slower half uses a new connection each time, and
// takes about three (internal/notes/etcd.md#round-trip-metric).
func lowerQuartile(h probes.Histogram) (least, most fitness.Figure) {
	for _, b := range h.Buckets {
		if most = fitness.Figure(b.Le); b.Count >= (h.Count+3)/4 {
			break
		}
		least = most
	}
	return least, most
}

// validHostName matches the names under which a mark can be stored.
var validHostName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$`)

// NameHosts uses each member's name as its host's name, for a fleet without a roster. If the name is invalid
// or two members share it, it uses the member's ID.
func NameHosts(v *membership.View) {
	names := map[string]int{}
	for _, m := range v.Members {
		names[m.Name]++
	}
	for i := range v.Members {
		m := &v.Members[i]
		m.ClientHost = ""
		if m.Host = m.Name; names[m.Name] > 1 || !validHostName.MatchString(m.Name) {
			m.Host = m.ID
		}
	}
}
