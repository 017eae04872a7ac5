package page

import (
	"fmt"
	"testing"

	"github.com/chromedp/chromedp"

	"suffrage/internal/daemon/page/pagetest"
)

// brokenWords lists the words in tables and answers that continue on another line.
const brokenWords = `(() => {
  const out = [];
  for (const cell of document.querySelectorAll("td, th, dd")) {
    const texts = document.createTreeWalker(cell, NodeFilter.SHOW_TEXT);
    while (texts.nextNode()) {
      if (texts.currentNode.parentElement.closest(".quiet")) continue;
      for (const word of texts.currentNode.data.matchAll(/[A-Za-z0-9]+/g)) {
        const range = new Range();
        range.setStart(texts.currentNode, word.index);
        range.setEnd(texts.currentNode, word.index + word[0].length);
        if (new Set([...range.getClientRects()].map((r) => Math.round(r.top))).size > 1) out.push(word[0]);
      }
    }
  }
  return out.join(", ");
})()`

// With three to nine hosts no label covers another, and no word is broken. Slow voters have the longest labels.
// TestPicture in internal/daemon/page has the sizes between these.
func TestNothingOverlaps(t *testing.T) {
	source, server := made(t, pagetest.Fleet{})
	b := open(t, server.URL, "/")
	for hosts := 3; hosts <= 9; hosts += 3 {
		for voters := 3; voters <= min(hosts, 5); voters += 2 {
			source.Set(pagetest.Fleet{Hosts: hosts, Voters: voters, Laptops: 0.08, Backups: true, Rename: "raspberrypi", Stepped: "h2"})
			b.do(chromedp.Navigate(server.URL + "/"))
			b.live()
			for _, width := range []int64{360, 900, 1280} {
				b.do(chromedp.EmulateViewport(width, 900))
				where := fmt.Sprintf("%d-hosts-%d-voters-%d-wide", hosts, voters, width)
				b.drawing(where)
				if words := js[string](b, brokenWords); words != "" {
					t.Errorf("%s: these words are broken: %s", where, words)
				}
				if w := js[int64](b, `document.documentElement.scrollWidth`); w > width {
					t.Errorf("%s: the page is %d wide", where, w)
				}
				b.picture(where)
			}
		}
	}
}
