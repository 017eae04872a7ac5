package control

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"suffrage/membership"
)

func (*armed) PinnedPods(context.Context, string) (string, error) { return "shop/db-0", nil }

func (*armed) Obstacles(_ context.Context, _ membership.Host, leaving *membership.Member, _ bool) string {
	if leaving == nil {
		return ""
	}
	return "K3s cannot remove " + leaving.Host
}

func TestOperationNamesPinnedPods(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &armed{testFleet: newTestFleet(period, 3, 2), k3s: true, pods: &slowPods{take: time.Hour}}
		f.do(func() { f.slow["h3"] = time.Now() })
		ctx, cancel := context.WithTimeout(t.Context(), 2*window+whole+10*time.Minute)
		defer cancel()
		f.runFor(ctx, membership.Active, "h1")
		synctest.Wait()

		if len(f.ended) == 0 || !strings.Contains(f.ended[0].Why, "keep running on h3, but none can restart until its K3s is back: shop/db-0") {
			t.Fatalf("the operations are %+v", f.ended)
		}
		if why := f.ended[0].Why; !strings.Contains(why, "unless you fix this: K3s cannot remove h3") {
			t.Errorf("its reason lacks the obstacle: %s", why)
		}
	})
}

type unreadablePods struct{ Book }

func (unreadablePods) PinnedPods(context.Context, string) (string, error) {
	return "", errors.New("forbidden")
}

func TestUnreadablePodsAreReported(t *testing.T) {
	g := &Gatherer{Book: unreadablePods{}}
	if list := g.readPods(t.Context(), membership.Host{Name: "h3", Node: &membership.Node{}}, nil, true); list.pinnedError != "forbidden" {
		t.Errorf("%+v", list)
	}
}
