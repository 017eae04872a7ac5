package manifest

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"suffrage/internal/base/durable"
)

// Action is one planned change. The manifest records it only if it has a Kind.
type Action struct {
	Change
	// Description tells the owner what it does.
	Description string
	Apply       func(context.Context) error
}

// Note returns an action that only prints a text.
func Note(text string) Action {
	return Action{Description: text, Apply: func(context.Context) error { return nil }}
}

// Apply returns the Descriptions of the actions that it has applied. With dry it applies none, and returns all.
func Apply(ctx context.Context, todo []Action, dry bool) (did []string, err error) {
	for _, a := range todo {
		if !dry {
			if err := a.Apply(ctx); err != nil {
				return did, fmt.Errorf("standby: %s: %w; given again it goes on from here", a.Description, err)
			}
		}
		did = append(did, a.Description)
	}
	return did, nil
}

// PlanWrite plans to write a file that the manifest does not record, unless it has that text already.
func (r Root) PlanWrite(file, text string) []Action { return r.PlanWriteWithMode(file, text, 0o644) }

// PlanWriteWithMode is PlanWrite for a file that not everybody may read.
func (r Root) PlanWriteWithMode(file, text string, mode fs.FileMode) []Action {
	at := r.path(file)
	if was, err := ReadSmallFile(at); err == nil && string(was) == text {
		return nil
	}
	return []Action{{Description: "write " + file, Apply: func(context.Context) error {
		if err := durable.MkdirPublic(filepath.Dir(at)); err != nil {
			return err
		}
		return ReplaceFile(at, []byte(text), FileState{Mode: mode, UID: os.Geteuid(), GID: os.Getegid()})
	}}}
}

// PlanDelete plans to remove a file, if it exists.
func (r Root) PlanDelete(file string) []Action {
	if _, err := os.Lstat(r.path(file)); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return []Action{{Description: "remove " + file, Apply: func(context.Context) error {
		if err := os.Remove(r.path(file)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return durable.Sync(filepath.Dir(r.path(file)))
	}}}
}
