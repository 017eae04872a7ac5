package etcd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"

	"suffrage/internal/base/httpclient"
)

// maxPage bounds a metrics page, in bytes. etcd's has about 150 KiB, K3s's some MiB.
const maxPage = 8 << 20

// ErrStatus means that a metrics page answered with another HTTP status than 200.
var ErrStatus = errors.New("it answers")

// serverID matches the metric that names the page's member. The page's address does not prove that.
var serverID = regexp.MustCompile(`(?m)^etcd_server_id\{server_id="([0-9a-f]{1,16})"\} 1$`)

// Page fetches a member's metrics page. It also returns the member's ID if the page has it. It follows no
// redirect, which would lead away from the member.
func (c Config) Page(ctx context.Context, page string) (body []byte, member string, err error) {
	t, err := c.TLS()
	if err != nil {
		return nil, "", err
	}
	t.NextProtos = []string{"http/1.1"}
	client := httpclient.New(httpclient.NoTimeout, httpclient.Options{TLS: t, SingleUse: true})
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, page, nil)
	if err != nil {
		return nil, "", err
	}
	resp, err := client.Do(req)
	if err != nil {
		return nil, "", err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, "", fmt.Errorf("%w %s", ErrStatus, resp.Status)
	}
	body, err = io.ReadAll(io.LimitReader(resp.Body, maxPage+1))
	if err != nil {
		return nil, "", err
	}
	if len(body) > maxPage {
		return nil, "", fmt.Errorf("the page is larger than %d MiB", maxPage>>20)
	}
	if s := serverID.FindSubmatch(body); s != nil {
		member = string(s[1])
	}
	return body, member, nil
}
