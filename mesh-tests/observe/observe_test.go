package observe

import (
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"suffrage/mesh-tests/lab"
	"suffrage/mesh-tests/pages"
)

func TestMain(m *testing.M) { os.Exit(lab.Main(m)) }

// TestObserveAnswers runs the command on two of three servers, and reads its first paragraph.
func TestObserveAnswers(t *testing.T) {
	suffrage, etcd := os.Getenv("SUFFRAGE_BIN"), os.Getenv("SUFFRAGE_ETCD_36")
	if suffrage == "" || etcd == "" {
		t.Skip("SUFFRAGE_BIN and SUFFRAGE_ETCD_36 name no programs; `make observe-test` builds them and runs this")
	}
	lab.Need(t)
	const fsync, oneWay = 70 * time.Millisecond, 150 * time.Millisecond
	for _, test := range []struct {
		name      string
		slowDisks []int
		slowLink  bool // of h3
		leader    int
		// want has the answer on a host: how it begins, and what else it says.
		want map[int][]string
		// page shows the answer on h3.
		page string
	}{
		{name: "a slow disk", slowDisks: []int{3}, leader: 3, page: "README.md", want: map[int][]string{
			1: {"Seen from here, h3 is the slowest voter: probably its disk is slow.", "disks of h2 and h3. Run this command on each server."},
			3: {"Seen from here, h3 is the slowest voter: its disk is slow.", "times etcd's guidance of 10 ms.", "every write waits for it", "Suffrage can help"},
		}},
		{name: "a slow link", slowLink: true, leader: 1, want: map[int][]string{
			1: {"Seen from here, h3 is the slowest voter: its link is slow.", "Clients of h3 wait longer.", "h3 needs a better link."},
			3: {"h3 is far from h1 and h2: its own link is slow, or all links are.", "If all links are slow, every write waits.", "Run this command on h1 too."},
		}},
		{name: "all disks slow", slowDisks: []int{1, 2, 3}, leader: 1, want: map[int][]string{
			1: {"Probably all 3 voters have slow disks.", "h1's fsyncs is over", "Every write waits", "You need faster disks."},
			3: {"Probably all 3 voters have slow disks.", "h3's fsyncs is over", "Run this command on each server."},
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
			for other := 1; test.slowLink && other < 3; other++ {
				must(t, c.network.Set(3, other, lab.Link{Delay: oneWay}))
				must(t, c.network.Set(other, 3, lab.Link{Delay: oneWay}))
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
