package host

import (
	"fmt"

	"suffrage/internal/base/durable"
)

const joinFile = "join.json"

// Join tells a member without a datastore how to join a cluster that lists it already.
type Join struct {
	Operation string `json:"operation"`
	Member    string `json:"member"`
	// Peers are the names and peer URLs of all members, this one among them.
	Peers map[string]string `json:"peers"`
}

// Joining returns the Join that an order stored for the member's next start, or nil.
func Joining(data string) (*Join, error) {
	var j Join
	there, err := durable.Folder{Path: data}.ReadJSON(joinFile, &j)
	if err != nil || !there {
		return nil, err
	}
	if len(j.Peers) == 0 {
		return nil, fmt.Errorf("host: %s names no members", durable.Folder{Path: data}.PathOf(joinFile))
	}
	return &j, nil
}

// Joined removes the stored Join, because the datastore knows the members from now on.
func Joined(data string) error { return durable.Folder{Path: data}.Remove(joinFile) }
