package notify

import (
	"cmp"
	"encoding/json"
	"errors"

	"github.com/nicholas-fedor/shoutrrr/pkg/util/jsonclient"
)

// Shoutrrr reports a failed request to Telegram as a success, unless the answer has Telegram's JSON
// (containrrr/shoutrrr#473). No other service uses this client, and Telegram takes no other.
func init() { jsonclient.DefaultClient = telegramClient{jsonclient.DefaultClient} }

// telegramClient gives every failure the form of Telegram's own errors.
type telegramClient struct{ jsonclient.Client }

func (c telegramClient) Post(url string, request, response any) error {
	var answer struct {
		OK          bool   `json:"ok"`
		Description string `json:"description"`
	}
	err := c.Client.Post(url, request, &answer)
	if c.ErrorResponse(err, &answer); answer.Description == "" {
		answer.Description = cmp.Or(err, errors.New("the answer is not from Telegram")).Error()
	}
	body, _ := json.Marshal(answer) // it cannot fail
	if !answer.OK {
		return jsonclient.Error{Body: string(body)}
	}
	return json.Unmarshal(body, response)
}
