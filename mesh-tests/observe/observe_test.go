package observe

import (
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"suffrage/mesh-tests/lab"
	"suffrage/mesh-tests/pages"
)

func TestMain(m *testing.M) {
	if len(os.Args) != 5 || os.Args[1] != observerArgument {
		os.Exit(lab.Main(m))
	}
	if err := runObserver(os.Args[2], os.Args[3], os.Args[4]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// TestObserveAnswers runs the command on two of three servers, and reads its first paragraph.
func TestObserveAnswers(t *testing.T) {
	suffrage, etcd := os.Getenv("SUFFRAGE_BIN"), os.Getenv("SUFFRAGE_ETCD_36")
	if suffrage == "" || etcd == "" {
		t.Skip("SUFFRAGE_BIN and SUFFRAGE_ETCD_36 name no programs; `make observe-test` builds them and runs this")
	}
	lab.Need(t)
	const fsync = 70 * time.Millisecond
	for _, test := range []struct {
		name      string
		slowDisks []int
		leader    int
		// want has the answer on a host: how it begins, and what else it says.
		want map[int][]string
		// page shows the answer on h3.
		page string
	}{
		{name: "a slow disk", slowDisks: []int{3}, leader: 3, page: "docs/6-other/observe.md", want: map[int][]string{
			1: {"h3 answers slowly.", "It may wait for its disk", "Run this command on h3."},
			3: {"h3's disk is slow.", "times etcd's guidance of 10 ms.", "every write waits for it", "Suffrage can help"},
		}},
		{name: "all disks slow", slowDisks: []int{1, 2, 3}, leader: 1, want: map[int][]string{
			1: {"h1's disk is slow.", "h2 answers slowly.", "h3 answers slowly.", "only if you have better K3s agents"},
			3: {"h3's disk is slow.", "Run this command on h1 and h2."},
		}},
		{name: "nothing wrong", leader: 1, want: map[int][]string{
			1: {"Nothing that this run could measure is slow. The disk of h1 meets etcd's guidance. The links to h2 and h3 are fast."},
			3: {"Nothing that this run could measure is slow. The disk of h3 meets", "disks of h1 and h2. Run this command on each server."},
		}},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newCluster(t, etcd, test.slowDisks)
			c.lead(test.leader)
			for _, disk := range c.disks {
				disk.Slow("", fsync)
			}
			c.write()
			var runs sync.WaitGroup
			for host, want := range test.want {
				runs.Go(func() {
					h := c.hosts[host]
					out, err := h.Run(t.Context(), suffrage, "observe", "--k3s", "--k3s-data-dir", h.Dir, "--for", "15s")
					t.Logf("on %s:\n%s", h.Name, out)
					if err != nil {
						t.Error(err)
						return
					}
					if strings.Contains(out, "[::1]") {
						t.Errorf("%s complains of the loopback address that K3s does not use", h.Name)
					}
					answer, _, _ := strings.Cut(out, "\n\n")
					answer = strings.Join(strings.Fields(answer), " ")
					for i, words := range want {
						if at := strings.Index(answer, words); at < 0 || i == 0 && at > 0 {
							t.Errorf("the answer on %s lacks %q", h.Name, words)
						}
					}
					if test.page != "" && host == 3 {
						pages.Compare(t, test.page, "sudo ./suffrage observe --k3s", out)
					}
				})
			}
			runs.Wait()
		})
	}
}
