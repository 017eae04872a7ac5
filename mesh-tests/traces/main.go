// Command traces replays series of real links and disks through Suffrage's rules for simulated days,
// and measures how well they place the votes. README.md describes its files and figures.
package main

import (
	"cmp"
	"embed"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"runtime"
	"runtime/debug"
	"strconv"
	"strings"
	"time"
)

//go:embed fleets/*.txt
var builtIn embed.FS

type options struct {
	traces, only        string
	fleets              []string
	seeds, days, random int
	round               time.Duration
	verbose             bool
}

func main() {
	var o options
	flag.StringVar(&o.traces, "traces", "", "the folder with the series (default: generate them)")
	flag.StringVar(&o.only, "only", "", "only the runs with this timeout, placement or seed, such as 1s,best,3")
	flag.IntVar(&o.seeds, "seeds", 1, "the number of seeds for each fleet file")
	flag.IntVar(&o.days, "days", 0, "the days of a run (default: 2, and 7 for random fleets)")
	flag.IntVar(&o.random, "random", 0, "run this many random fleets instead of the fleet files")
	flag.DurationVar(&o.round, "round", calmRound*time.Second, "the mean time between decisions while nothing happens")
	flag.BoolVar(&o.verbose, "v", false, "print each changed decision")
	flag.Parse()
	o.fleets = flag.Args()
	debug.SetGCPercent(400) // the heap is small, and every round leaves garbage
	passed, err := o.run(os.Stdout)
	if err != nil {
		fmt.Fprintln(os.Stderr, "traces:", err)
		os.Exit(2)
	}
	if !passed {
		os.Exit(1)
	}
}

func (o options) run(out io.Writer) (passed bool, err error) {
	if o.seeds < 1 || o.days < 0 || o.random < 0 || o.round < time.Second {
		return false, errors.New("-seeds, -days and -random must be positive, and -round at least 1s")
	}
	worlds, err := o.worlds()
	if err != nil {
		return false, err
	}
	results := make([]chan result, len(worlds))
	queue := make(chan int, len(worlds))
	for i := range worlds {
		results[i] = make(chan result, 1)
		queue <- i
	}
	close(queue)
	for range runtime.GOMAXPROCS(0) {
		go func() {
			for i := range queue {
				results[i] <- measure(worlds[i], int(o.round.Seconds()), o.verbose)
			}
		}()
	}
	return report(out, results), nil
}

// names returns the fleets to run.
func (o options) names() []string {
	names := o.fleets
	for n := range o.random {
		names = append(names, fmt.Sprint("random-", n+1))
	}
	if len(names) == 0 {
		files, _ := fs.Glob(builtIn, "fleets/*.txt") // the pattern is valid
		for _, file := range files {
			names = append(names, strings.TrimSuffix(path.Base(file), ".txt"))
		}
	}
	return names
}

// load reads a fleet by its name in the folder fleets, by its path, or as random-N.
func (o options) load(name string, lib *library) (*fleet, error) {
	if n, err := strconv.Atoi(strings.TrimPrefix(name, "random-")); err == nil {
		return parseFleet(name, randomFleet(n, cmp.Or(o.days, 7)), lib)
	}
	if text, err := builtIn.ReadFile("fleets/" + name + ".txt"); err == nil {
		return parseFleet(name+".txt", string(text), lib)
	}
	text, err := os.ReadFile(name)
	if err != nil {
		return nil, fmt.Errorf("%w; name a file, random-N or one of %s", err, strings.Join(options{}.names(), ", "))
	}
	return parseFleet(name, string(text), lib)
}

func (o options) worlds() (worlds []*world, err error) {
	lib := newLibrary(o.traces)
	for _, name := range o.names() {
		f, err := o.load(name, lib)
		if err != nil {
			return nil, err
		}
		for _, timeout := range f.timeouts {
			for _, placement := range f.placements {
				for i := range o.seeds {
					if w := newWorld(f, timeout, placement, f.seed+i, cmp.Or(o.days, f.days)*day); o.selects(w) {
						worlds = append(worlds, w)
					}
				}
			}
		}
	}
	if len(worlds) == 0 {
		return nil, fmt.Errorf("no run matches -only %s; write it like 1s,best,3, and give enough -seeds", o.only)
	}
	return worlds, nil
}

func (o options) selects(w *world) bool {
	for word := range strings.SplitSeq(o.only, ",") {
		if checkOneOf(word, "", seconds(w.timeout).String(), string(w.placement), strconv.Itoa(w.seed)) != nil {
			return false
		}
	}
	return true
}

// report prints the results as they come, and reports whether they pass. A fleet without expect
// lines is judged by the criteria for random fleets.
func report(out io.Writer, results []chan result) bool {
	var last *fleet
	var files strings.Builder
	wrong, judged, missed := 0, 0, make([]int, len(criteria))
	fmt.Fprint(out, heading)
	for _, next := range results {
		r := <-next
		if len(r.misses) > 0 {
			wrong++
		}
		if len(r.expects) == 0 {
			judged++
			for i, c := range criteria {
				if c.missed(r) {
					missed[i]++
					r.missf("%s", c.text)
				}
			}
			if len(r.misses) > 0 {
				r.printFile(&files)
			}
		}
		if r.fleet != last {
			last = r.fleet
			fmt.Fprintln(out, "==", r.name)
		}
		r.print(out)
	}
	fmt.Fprintln(out, files.String())
	if wrong > 0 || judged < len(results) {
		fmt.Fprintf(out, "%d of %d runs did not end as expected\n", wrong, len(results))
	}
	passed := wrong == 0
	if judged > 0 {
		for i, c := range criteria {
			allowed := judged * c.percent / 100
			fmt.Fprintf(out, "%d of %d (%d allowed): %s\n", missed[i], judged, allowed, c.text)
			passed = passed && missed[i] <= allowed
		}
	}
	return passed
}
