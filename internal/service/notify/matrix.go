package notify

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"github.com/nicholas-fedor/shoutrrr/pkg/services/chat/matrix"
)

// matrixClient speaks Matrix's client API. Shoutrrr's client hides its answers, and reports a success if the user is
// in no room.
type matrixClient struct {
	config matrix.Config
	token  string
}

func newMatrix(u *url.URL) (sendFunc, error) {
	c := new(matrixClient)
	if err := c.config.SetURL(u); err != nil {
		return nil, err
	}
	if c.config.User == "" {
		c.token = c.config.Password
	}
	return c.send, nil
}

func (c *matrixClient) send(ctx context.Context, m Message) error {
	if c.token == "" {
		login := map[string]any{"type": "m.login.password", "password": c.config.Password, "identifier": map[string]string{"type": "m.id.user", "user": c.config.User}}
		a, err := c.call(ctx, http.MethodPost, "/login", login, "access_token")
		if err != nil {
			return fmt.Errorf("log in: %w", err)
		}
		c.token = a.field("access_token")
	}
	rooms, err := c.rooms(ctx)
	if err != nil {
		return err
	}
	var refused []error
	for _, room := range rooms {
		path := "/rooms/" + url.PathEscape(room) + "/send/m.room.message/" + rand.Text()
		if _, err := c.call(ctx, http.MethodPut, path, map[string]string{"msgtype": "m.text", "body": m.String()}, "event_id"); err != nil {
			refused = append(refused, err)
		}
	}
	if len(refused) < len(rooms) { // a room may be read-only, and a retry would repeat the message in the others
		return nil
	}
	return refused[0]
}

// rooms joins the URL's room. If the URL has none, it returns all rooms of the user.
func (c *matrixClient) rooms(ctx context.Context) ([]string, error) {
	if len(c.config.Rooms) > 0 {
		a, err := c.call(ctx, http.MethodPost, "/join/"+url.PathEscape(c.config.Rooms[0]), struct{}{}, "room_id")
		if err != nil {
			return nil, fmt.Errorf("join the room: %w", err)
		}
		return []string{a.field("room_id")}, nil
	}
	a, err := c.call(ctx, http.MethodGet, "/joined_rooms", nil, "joined_rooms")
	if err != nil {
		return nil, fmt.Errorf("list the rooms: %w", err)
	}
	var joined struct {
		Rooms []string `json:"joined_rooms"`
	}
	if json.Unmarshal(a.body, &joined) != nil || len(joined.Rooms) == 0 {
		return nil, errors.New("the user is in no room: add ?rooms=ROOM to the URL")
	}
	return joined.Rooms, nil
}

// call fails unless the answer has the field.
func (c *matrixClient) call(ctx context.Context, method, path string, payload any, field string) (answer, error) {
	r := postJSON(baseURL(c.config.DisableTLS, c.config.Host)+"/_matrix/client/v3"+path, payload)
	if r.method = method; payload == nil {
		r.body = nil
	}
	if c.token != "" {
		r.header.Set("Authorization", "Bearer "+c.token)
	}
	return r.send(ctx, hasField(field))
}
