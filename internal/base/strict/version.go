package strict

import (
	"errors"
	"fmt"

	"github.com/go-json-experiment/json"
)

// ExplainVersion says why a value with a key "version" could not be read. If it is of another version, that is the
// reason, because its keys may be unknown here. Otherwise the reason is err.
func ExplainVersion(data []byte, version int, err error) error {
	var v struct {
		Version *int `json:"version"`
	}
	switch {
	case json.Unmarshal(data, &v) != nil:
		return err
	case v.Version == nil:
		return errors.New(`this is something else: it has no "version"`)
	case *v.Version != version:
		return fmt.Errorf("found version %d; this build reads version %d: use the build that wrote it", *v.Version, version)
	}
	return err
}
