// Package support collects what a bug report needs from one host or from all, without their secrets.
//
// Three rules keep secrets out. It collects only what it knows by name, and never copies a settings or
// key file. Every text passes a filter that hides this host's secrets and text that looks like one. And
// logs stay out if this host's secrets cannot be read. Each host filters its part before it sends it.
package support

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/durable"
	"suffrage/internal/base/text"
)

// Archive says what an archive holds.
type Archive struct {
	File string `json:"file"`
	// Size is in bytes.
	Size int `json:"size"`
	// Parts are the names of the files in the archive.
	Parts []string `json:"parts"`
	// Missing is what could not be collected, or only in part.
	Missing []Gap `json:"missing"`
	// MissingHosts are the hosts that did not answer --all-hosts, or refused. The gap "hosts/NAME" has the reason.
	MissingHosts []string `json:"missing_hosts,omitempty"`
}

// Gap is one thing that an archive lacks.
type Gap struct {
	Part string `json:"part"`
	Why  string `json:"why"`
}

// Print describes the archive in 80 columns.
func (r Archive) Print(w io.Writer) {
	fmt.Fprintf(w, "Wrote %s (%s, %d KiB).\n", r.File, text.Count(len(r.Parts), "file"), r.Size>>10+1)
	printGaps(w, r.Missing)
	if len(r.MissingHosts) > 0 {
		fmt.Fprintf(w, "\n%s\n", text.Wrap(80, "It has nothing from "+strings.Join(r.MissingHosts, ", ")+". Run this there:", ""))
		fmt.Fprintf(w, "  %s\n", advice.Sudo("suffrage report --support support.tar.gz").There())
	}
	fmt.Fprintf(w, "\nIt has names and addresses of hosts and users. Read it before you send it:\n  tar -xzOf %s | less\n", text.ShellQuote(r.File))
}

func printGaps(w io.Writer, gaps []Gap) {
	if len(gaps) > 0 {
		fmt.Fprintln(w, "\nMissing or incomplete:")
	}
	var parts []string // those with the same reason share a line
	for i, g := range gaps {
		if parts = append(parts, g.Part); i+1 == len(gaps) || gaps[i+1].Why != g.Why {
			fmt.Fprintln(w, text.Wrap(80, strings.Join(parts, ", ")+": "+g.Why, "  "))
			parts = nil
		}
	}
}

const (
	// folder holds all files of an archive.
	folder = "suffrage-support/"
	// maxWhy bounds the reason for a gap, in bytes.
	maxWhy = 300
	intro  = `Collected by 'suffrage report --support' at %s.
Secrets are replaced by %s.
The logs of K3s and of rollout programs are left out.
`
)

// part is one file of an archive. It may have both data and an error.
type part struct {
	name string
	data string
	err  error
}

// pack filters the parts and returns them as a tar.gz, with a README that lists the gaps.
func pack(parts []part, hide func(string) string, now time.Time) (_ []byte, r Archive, err error) {
	var packed, readme bytes.Buffer
	zip := gzip.NewWriter(&packed)
	w := tar.NewWriter(zip)
	add := func(name, data string) {
		r.Parts = append(r.Parts, name)
		header := w.WriteHeader(&tar.Header{Name: folder + name, Mode: 0o600, Size: int64(len(data)), ModTime: now})
		_, body := io.WriteString(w, data)
		err = errors.Join(err, header, body)
	}
	r.Missing = []Gap{}
	for _, p := range parts {
		if p.data != "" {
			add(p.name, hide(p.data))
		}
		if p.err != nil {
			r.Missing = append(r.Missing, Gap{p.name, text.Clip(text.Line(hide(p.err.Error())), maxWhy)})
		}
	}
	fmt.Fprintf(&readme, intro, now.UTC().Format(time.RFC3339), hidden)
	printGaps(&readme, r.Missing)
	add("README.txt", readme.String())
	err = errors.Join(err, w.Close(), zip.Close())
	r.Size = packed.Len()
	return packed.Bytes(), r, err
}

// save never replaces a file. Under sudo the file belongs to the caller, who has to send it.
func save(file string, data []byte) error {
	w := durable.Writer{Exclusive: true}
	if uid, err := strconv.Atoi(os.Getenv("SUDO_UID")); err == nil && os.Geteuid() == 0 {
		w.Prepare = func(f *os.File) error {
			_ = f.Chown(uid, -1) // otherwise it stays root's
			return nil
		}
	}
	return w.WriteFile(file, data, 0o600)
}
