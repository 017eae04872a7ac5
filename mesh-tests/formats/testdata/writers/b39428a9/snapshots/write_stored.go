package snapshots

import (
	"context"
	"io"

	"suffrage/internal/rules/retention"
)

// WriteStream ends a save as Archive.Save does, which needs a port. out has what that finds out about the voter.
func WriteStream(ctx context.Context, dir string, kind retention.Kind, out Saved, stream io.Reader) (_ Saved, err error) {
	if err := makeDir(dir); err != nil {
		return out, err
	}
	if out.Time, err = freshSecond(ctx, dir, out.Host); err != nil {
		return out, err
	}
	fill := func(w io.Writer) error {
		_, err := io.Copy(w, stream)
		return err
	}
	err = written(ctx, dir, &out, 0, fill, func(string) error {
		return saveRecord{Kind: kind, Member: out.Member, Doubt: out.Doubt, NoQuorum: out.NoQuorum}.write(out.Path)
	})
	return out, err
}
