package support

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

// File is a part as one host sends it to another. The sender has hidden its secrets.
type File struct {
	Name string `json:"name"`
	Data string `json:"data,omitempty"`
	// Why says why the file is missing or incomplete.
	Why string `json:"why,omitempty"`
}

const (
	// hostTimeout bounds the answer of one other host, and fleetTimeout those of all.
	hostTimeout, fleetTimeout = 3 * time.Minute, 10 * time.Minute
	// hostsAtOnce bounds the memory for answers that are under way.
	hostsAtOnce = 4
	// maxHost bounds the files of one other host, and maxFleet those of all, in bytes.
	maxHost, maxFleet = 24 << 20, 128 << 20
	maxFiles          = 100
)

// fileName keeps the files of another host within its folder.
var fileName = regexp.MustCompile(`^(\w{1,20}/)?\w[\w.:-]{0,120}$`)

// Share returns this host's part for the archive of another host.
func Share(ctx context.Context, h Host) (files []File) {
	parts, hide := h.collect(ctx, hostCommands)
	for _, p := range dropNeverLed(parts) {
		f := File{Name: p.name, Data: hide(p.data)}
		if p.err != nil {
			f.Why = hide(p.err.Error())
		}
		files = append(files, f)
	}
	return files
}

// collectOthers returns the parts of the other hosts, and the names of the hosts that gave none.
func (h Host) collectOthers(ctx context.Context) (parts []part, missing []string) {
	ctx, cancel := context.WithTimeout(ctx, fleetTimeout)
	defer cancel()
	answers, errs := make([][]part, len(h.Others)), make([]error, len(h.Others))
	var total atomic.Int64
	var asking errgroup.Group
	asking.SetLimit(hostsAtOnce)
	for i, name := range h.Others {
		asking.Go(func() error {
			answers[i], errs[i] = h.collectOther(ctx, name, &total)
			return nil
		})
	}
	_ = asking.Wait() // errs has them
	parts = slices.Concat(answers...)
	for i, name := range h.Others {
		if errs[i] != nil {
			parts, missing = append(parts, part{name: "hosts/" + name, err: errs[i]}), append(missing, name)
		}
	}
	return parts, missing
}

// collectOther asks one host, and checks its answer. total counts the bytes of all hosts.
func (h Host) collectOther(ctx context.Context, name string, total *atomic.Int64) (parts []part, err error) {
	ctx, cancel := context.WithTimeout(ctx, hostTimeout)
	defer cancel()
	files, err := h.Ask(ctx, name)
	if err != nil {
		return nil, err
	}
	if len(files) == 0 || len(files) > maxFiles {
		return nil, fmt.Errorf("it sent %d files", len(files))
	}
	size := 0
	for _, f := range files {
		if !fileName.MatchString(f.Name) {
			return nil, fmt.Errorf("it sent a file with the name %.40q", f.Name)
		}
		p := part{name: "hosts/" + name + "/" + f.Name, data: f.Data}
		if f.Why != "" {
			p.err = errors.New(f.Why)
		}
		parts, size = append(parts, p), size+len(f.Data)+len(f.Why)
	}
	if size > maxHost {
		return nil, fmt.Errorf("it sent more than %d MiB", maxHost>>20)
	}
	if total.Add(int64(size)) > maxFleet {
		return nil, fmt.Errorf("the archive is full at %d MiB", maxFleet>>20)
	}
	return parts, nil
}
