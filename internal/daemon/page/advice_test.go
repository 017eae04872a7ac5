package page_test

import (
	"regexp"
	"strings"
	"testing"

	"suffrage/internal/base/advice"
	"suffrage/internal/daemon/page/pagetest"
)

func TestAContainerShowsItsOwnCommands(t *testing.T) {
	advice.SetReader(&advice.Docker{})
	defer advice.SetReader(nil)
	forSystemd := regexp.MustCompile(`.{0,60}\bsuffrage [a-z].{0,30}`)
	for name, state := range pagetest.States {
		h, _ := handler(state)
		answer := get(h, "GET", "localhost", "/")
		rest := strings.ReplaceAll(answer.Body.String(), "docker compose exec suffrage suffrage", "")
		if found := forSystemd.FindAllString(rest, -1); answer.Code != 200 || found != nil {
			t.Errorf("%s: status %d, with commands for systemd: %q", name, answer.Code, found)
		}
	}
}
