package life

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// countScript prints lines of a subject, what was counted, and the number. Connections are open files too. The
// subject has the ID and start time of the process, so that a restart begins a new series. IDs repeat after a reboot.
const countScript = `declare -A ports=([agent]=7401 [controller]=7402 [member]=2381 [authority]=)
for process in /proc/[0-9]*; do
  mapfile -d '' words <$process/cmdline && service=${words[1]} && [[ $words = */suffrage && $service && ${ports[$service]+known} ]] || continue
  read -ra stat <$process/stat || continue
  subject=suffrage-$service[${stat[0]}@${stat[21]}]; open=($process/fd/*); echo "$subject descriptors ${#open[@]}"
  [ -n "${ports[$service]}" ] && exec 3<>/dev/tcp/127.0.0.1/${ports[$service]} || continue
  printf 'GET /metrics HTTP/1.0\r\n\r\n' >&3; timeout 5 sed -n "s/^go_goroutines/$subject goroutines/p" <&3
done 2>/dev/null
echo "/var/lib/suffrage files $(find /var/lib/suffrage/ -type f -not -path '*/decisions/*' 2>/dev/null | wc -l)"`

// checkCounted returns an error if the output of countScript lacks what every host has. The metrics of an agent in a
// container cannot be reached from its host.
func checkCounted(counted string, inDocker bool) error {
	wanted := []string{`suffrage-agent\S+ descriptors`, "/var/lib/suffrage files"}
	if !inDocker {
		wanted = append(wanted, `suffrage-agent\S+ goroutines`)
	}
	for _, line := range wanted {
		if !regexp.MustCompile(`(?m)^` + line + ` \d+$`).MatchString(counted) {
			return fmt.Errorf("the count lacks the %s", strings.Replace(line, `\S+`, "'s", 1))
		}
	}
	return nil
}

// bounds has for each count the most that a fleet of six needs, and the rise that is more than noise.
var bounds = map[string]struct{ most, rise int }{"descriptors": {200, 40}, "goroutines": {1000, 200}, "files": {500, 100}}

// risingSteps is how many steps in a row a count must rise before that is a leak.
const risingSteps = 4

// growth has the counts since each one last stopped rising, by host and subject.
type growth map[string][]int

// check takes the output of countScript, and returns what grows without a bound.
//
// If a clock has moved since the last count, the rise of that step does not count. Go gives up an idle HTTP/2
// connection by the wall clock, and closes it by a timer, up to five minutes later. The rises before and after still
// add up, and the fixed bounds hold.
func (g growth) check(host, counted string, clockMoved bool) (leaks []string) {
	for line := range strings.Lines(counted) {
		words := strings.Fields(line)
		if len(words) != 3 {
			continue
		}
		bound, known := bounds[words[1]]
		n, err := strconv.Atoi(words[2])
		if !known || err != nil {
			continue
		}
		key := fmt.Sprintf("the %s of %s on %s", words[1], words[0], host)
		switch series := g[key]; {
		case len(series) == 0 || n <= series[len(series)-1]:
			g[key] = []int{n}
		case clockMoved:
			rise := n - series[len(series)-1]
			for i := range series {
				series[i] += rise
			}
		default:
			g[key] = append(series, n)
		}
		switch series := g[key]; {
		case n > bound.most:
			leaks = append(leaks, fmt.Sprintf("%s are %d, and %d should do", key, n, bound.most))
		case len(series) > risingSteps && n-series[0] > bound.rise:
			leaks = append(leaks, fmt.Sprintf("%s rise with each step: %v", key, series))
		}
	}
	return leaks
}
