package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"suffrage/internal/rules/distro"
	"suffrage/membership"
	"suffrage/mesh-tests/traces/series"
)

// The model counts time in whole seconds from the start of a run.
const (
	minute = 60
	hour   = 60 * minute
	day    = 24 * hour
	week   = 7 * day
	never  = -1

	mib      = 1 << 20
	maxHosts = 9
)

// fleet is a fleet file.
type fleet struct {
	name, text string
	hosts      []host
	voters     int
	flavour    string
	timeouts   []int
	placements []membership.Placement
	seed, days int
	expects    []expectation
}

type host struct {
	name            string
	link            *profile
	disk, laterDisk *profile
	diskChanges     int
	votingDisk      *profile // what disk is like while etcd runs on it, or nil
	memory          memory
	// The host sleeps or stalls for pause seconds in every pauseEvery.
	pause, pauseEvery int
	// A laptop sleeps every night. During its office hours it has the link officeLink.
	night, office daily
	officeLink    *profile
	job           daily // it fills the memory
	// While the host is starved, its etcd or K3s stands still in bursts. With isPausedWhole, its pings and fsyncs wait too.
	starved       repeated
	isPausedWhole bool
}

// repeated is a time that comes back at an interval. The zero value is no time.
type repeated struct{ from, length, every int }

func (r repeated) holds(t int) bool {
	return r.length > 0 && t >= r.from && (t-r.from)%r.every < r.length
}

// share is the part of the time in which it holds.
func (r repeated) share() float64 { return float64(r.length) / float64(max(1, r.every)) }

// daily is a time of each day. The first one begins at from. The zero value is no time.
type daily struct{ from, length int }

// left is for how many more seconds it lasts.
func (d daily) left(t int) int {
	if d.length == 0 || t < d.from {
		return 0
	}
	return max(0, d.length-(t-d.from)%day)
}

// pauses reports whether the host is ever away.
func (h *host) pauses() bool { return h.pause+h.night.length+h.office.length > 0 }

// memory is a host's total memory and what is available while it is a K3s server, in MiB.
type memory struct{ total, onServer int }

var memories = map[string]memory{"2GB": {1848, 435}, "4GB": {3815, 1517}, "4GB-bare": {3815, 2209}, "8GB": {7800, 5502}, "16GB": {15800, 13502}}

// expectation is an "expect" line. Numbers that it does not give are never.
type expectation struct {
	// It applies to the runs with this timeout and placement.
	timeout   int
	placement membership.Placement
	// These hosts have to vote, not to vote and not to lead, within this time.
	in, out, notLeader []int
	within             int
	// leaderWithin is an earlier time for the hosts that must not lead.
	leaderWithin int
	// These are upper limits.
	swaps, leaderMoves, changes, messages int
	// These are upper limits for the parts of a tally: two in seconds, and two in percent of the run.
	noQuorum, unadvised, unfit, refused int
}

func parseFleet(file, text string, lib *library) (*fleet, error) {
	f := &fleet{name: file, text: text, voters: 3, seed: 1, days: 2,
		placements: []membership.Placement{membership.PlaceByLimits, membership.PlaceBest}}
	for i, line := range strings.Split(text, "\n") {
		line, _, _ = strings.Cut(line, "#")
		if words := strings.Fields(line); len(words) > 0 {
			if err := f.parseLine(words[0], words[1:], lib); err != nil {
				return nil, fmt.Errorf("%s:%d: %w", file, i+1, err)
			}
		}
	}
	if len(f.hosts) < f.voters {
		return nil, fmt.Errorf("%s: %d voters need as many host lines, found %d", file, f.voters, len(f.hosts))
	}
	if f.timeouts == nil {
		f.timeouts = []int{1, 5}
		if d := f.distro(); d.Embedded {
			f.timeouts = []int{int(d.ElectionTimeout.Seconds())}
		}
	}
	for _, e := range f.expects {
		if e.timeout != never && !slices.Contains(f.timeouts, e.timeout) || e.placement != "" && !slices.Contains(f.placements, e.placement) {
			return nil, fmt.Errorf("%s: an expect line applies to no run; add its timeout and placement to the fleet line", file)
		}
	}
	return f, nil
}

// distro has the settings that the fleet's flavour ships with.
func (f *fleet) distro() distro.Distro {
	d, _ := distro.Lookup(f.flavour) // set accepts only known flavours
	return d
}

func (f *fleet) parseLine(kind string, words []string, lib *library) error {
	var set func(key, value string) error
	switch kind {
	case "fleet":
		set = f.set
	case "host":
		if len(f.hosts) == maxHosts {
			return fmt.Errorf("host: a fleet has at most %d hosts", maxHosts)
		}
		if len(words) == 0 || strings.ContainsAny(words[0], "=,") || f.index(words[0]) >= 0 {
			return errors.New("host: begin with a name that no other host has")
		}
		f.hosts = append(f.hosts, host{name: words[0], memory: memories["8GB"]})
		words = words[1:]
		for _, standard := range [][2]string{{"link=", "lan"}, {"disk=", "ssd"}} {
			if !slices.ContainsFunc(words, func(w string) bool { return strings.HasPrefix(w, standard[0]) }) {
				words = append(words, standard[0]+standard[1])
			}
		}
		set = func(key, value string) error { return f.hosts[len(f.hosts)-1].set(key, value, lib) }
	case "expect":
		f.expects = append(f.expects, expectation{timeout: never, within: never, leaderWithin: never,
			swaps: never, leaderMoves: never, changes: never, messages: never,
			noQuorum: never, unadvised: never, unfit: never, refused: never})
		set = func(key, value string) error { return f.expects[len(f.expects)-1].set(key, value, f) }
	default:
		return fmt.Errorf("%s: a line begins with fleet, host or expect", kind)
	}
	for _, word := range words {
		key, value, _ := strings.Cut(word, "=")
		if err := set(key, value); err != nil {
			return fmt.Errorf("%s: %w", key, err)
		}
	}
	return nil
}

func (f *fleet) set(key, value string) (err error) {
	switch key {
	case "voters":
		f.voters, _ = strconv.Atoi(value)
		err = checkOneOf(value, "3", "5", "7")
	case "flavour":
		f.flavour, err = value, checkOneOf(value, membership.K3s)
	case "timeout":
		f.timeouts, err = parseList(value, parseSeconds)
	case "placement":
		f.placements, err = parseList(value, parsePlacement)
	case "seed":
		f.seed, err = parseNumber(value, 0)
	case "days":
		f.days, err = parseNumber(value, 1)
	default:
		err = errors.New("unknown key; use voters, flavour, timeout, placement, seed or days")
	}
	return err
}

func (h *host) set(key, value string, lib *library) (err error) {
	switch key {
	case "link":
		h.link, err = lib.link(value)
	case "disk":
		h.disk, err = lib.disk(value)
	case "voting_disk":
		h.votingDisk, err = lib.disk(value)
	case "later_disk":
		name, at, _ := strings.Cut(value, "@")
		if h.diskChanges, err = parseSeconds(at); err != nil {
			return fmt.Errorf("found %q; write a disk and a time, such as hdd@6h", value)
		}
		h.laterDisk, err = lib.disk(name)
	case "memory":
		h.memory, err = memories[value], checkOneOf(value, "2GB", "4GB", "4GB-bare", "8GB", "16GB")
	case "job":
		h.job, err = parseDaily(value)
	case "starve", "starve_guest":
		times, err := parseList(strings.NewReplacer("/", ",", "@", ",").Replace(value), parseSeconds)
		if err != nil || len(times) != 3 || times[0] > times[1] {
			return fmt.Errorf("found %q; write a length, an interval and the first start, such as 10m/1h@2h", value)
		}
		h.starved, h.isPausedWhole = repeated{length: times[0], every: times[1], from: times[2]}, key == "starve_guest"
	case "sleep":
		h.night, err = parseDaily(value)
	case "leave":
		if h.office, err = parseDaily(value); err == nil {
			h.officeLink, err = lib.link("wifi-far")
		}
	case "pause":
		times, err := parseList(strings.Replace(value, "/", ",", 1), parseSeconds)
		if err != nil || len(times) != 2 || times[0] >= times[1] {
			return fmt.Errorf("found %q; write a length and a longer interval, such as 30s/20m", value)
		}
		h.pause, h.pauseEvery = times[0], times[1]
	default:
		err = errors.New("unknown key; use link, disk, voting_disk, later_disk, memory, job, starve, starve_guest, sleep, leave or pause")
	}
	return err
}

func (e *expectation) set(key, value string, f *fleet) (err error) {
	switch key {
	case "timeout":
		e.timeout, err = parseSeconds(value)
	case "placement":
		e.placement, err = parsePlacement(value)
	case "in":
		e.in, err = parseList(value, f.parseHost)
	case "out":
		e.out, err = parseList(value, f.parseHost)
	case "not_leader":
		e.notLeader, err = parseList(value, f.parseHost)
	case "within":
		e.within, err = parseSeconds(value)
	case "leader_within":
		e.leaderWithin, err = parseSeconds(value)
	case "swaps":
		e.swaps, err = parseNumber(value, 0)
	case "leader_moves":
		e.leaderMoves, err = parseNumber(value, 0)
	case "changes":
		e.changes, err = parseNumber(value, 0)
	case "messages":
		e.messages, err = parseNumber(value, 0)
	case "no_quorum":
		e.noQuorum, err = parseSeconds(value)
	case "unadvised":
		e.unadvised, err = parseSeconds(value)
	case "unfit":
		e.unfit, err = parseNumber(strings.TrimSuffix(value, "%"), 0)
	case "refused":
		e.refused, err = parseNumber(strings.TrimSuffix(value, "%"), 0)
	default:
		err = errors.New("unknown key; use timeout, placement, in, out, not_leader, within, leader_within, swaps, leader_moves, changes, " +
			"messages, no_quorum, unadvised, unfit or refused")
	}
	return err
}

func (f *fleet) index(name string) int {
	return slices.IndexFunc(f.hosts, func(h host) bool { return h.name == name })
}

func (f *fleet) parseHost(name string) (int, error) {
	if i := f.index(name); i >= 0 {
		return i, nil
	}
	return 0, fmt.Errorf("found %q; name a host of an earlier line", name)
}

func checkOneOf(value string, allowed ...string) error {
	if !slices.Contains(allowed, value) {
		return fmt.Errorf("found %q; use %s", value, strings.Join(allowed, " or "))
	}
	return nil
}

func parsePlacement(value string) (membership.Placement, error) {
	return membership.Placement(value), checkOneOf(value, "limits", "best")
}

func parseNumber(value string, least int) (int, error) {
	n, err := strconv.Atoi(value)
	if err != nil || n < least {
		return 0, fmt.Errorf("found %q; write a whole number of at least %d", value, least)
	}
	return n, nil
}

func parseSeconds(value string) (int, error) {
	d, err := time.ParseDuration(value)
	if err != nil || d <= 0 || d%time.Second != 0 {
		return 0, fmt.Errorf("found %q; write a time in whole seconds, such as 5s or 2h", value)
	}
	return int(d / time.Second), nil
}

func parseDaily(value string) (daily, error) {
	times, err := parseList(strings.Replace(value, "@", ",", 1), parseSeconds)
	if err != nil || len(times) != 2 || times[0] >= day {
		return daily{}, fmt.Errorf("found %q; write a length of less than a day and its first start, such as 8h@3h", value)
	}
	return daily{from: times[1], length: times[0]}, nil
}

func parseList[T any](value string, parse func(string) (T, error)) ([]T, error) {
	var out []T
	for word := range strings.SplitSeq(value, ",") {
		v, err := parse(word)
		if err != nil {
			return nil, err
		}
		out = append(out, v)
	}
	return out, nil
}

// randomFleet returns the file of the nth random fleet. A third of its links, disks and memory sizes
// are good ones, and the others are drawn from all. Otherwise few fleets would have anything to gain.
// Every sixth host sleeps at night.
func randomFleet(n, days int) string {
	rng := rand.New(rand.NewPCG(uint64(n), 0))
	draw := func(good string, all ...string) string {
		if rng.IntN(3) == 0 {
			return good
		}
		return all[rng.IntN(len(all))]
	}
	hosts, voters := 4+rng.IntN(4), 3
	if hosts > 5 && rng.IntN(3) == 0 {
		voters = 5
	}
	flavour := []string{"timeout=1s", "timeout=5s", "flavour=k3s", "flavour=k3s"}[rng.IntN(4)]
	text := fmt.Sprintf("fleet voters=%d %s placement=best seed=%d days=%d\n", voters, flavour, n, days)
	for i := range hosts {
		text += fmt.Sprintf("host h%d link=%s disk=%s memory=%s", i+1,
			draw("lan", series.Links()...), draw("ssd", series.Disks()...), draw("8GB", "2GB", "4GB", "4GB-bare", "8GB"))
		if rng.IntN(6) == 0 {
			text += fmt.Sprintf(" sleep=8h@%dh", 2+rng.IntN(12))
		}
		text += "\n"
	}
	return text
}
