package backup

import (
	"context"
	"io"

	"suffrage/snapshots"
)

// Attempt sends and proves the newest snapshot, as Run does. It reports whether nothing has failed.
func (w *Worker) Attempt(ctx context.Context) bool { return w.attempt(ctx, false) }

// Holder is the Store of another host, without the network.
type Holder struct {
	snapshots.Destination
	Store *Store
}

func (h Holder) Put(ctx context.Context, p snapshots.Parcel, r io.ReaderAt) (string, error) {
	return h.Store.put(ctx, "h1", p, io.NewSectionReader(r, 0, p.Size))
}

func (h Holder) Hash(ctx context.Context, name string) (string, error) {
	return h.Store.hash(name, newPace(ctx, 0))
}

func (h Holder) List(context.Context) ([]snapshots.File, error) { return h.Store.List() }
