package snapshots

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"math"
	"os"

	"golang.org/x/sys/unix"
)

// This file reads bbolt's format without bbolt. bbolt trusts its pages: a loop among them takes all
// memory, and other damage ends the process from a goroutine. A checksum does not keep such pages away from it:
// a bare database file has none, and etcd computes a snapshot's checksum from the damaged file.

const (
	pageHeader  = 16 // ID, flags, count of elements, further pages
	elementSize = 16
	branchPage  = 1
	leafPage    = 2
	// maxTreeDepth is far above that of any real database.
	maxTreeDepth = 64
)

var native = binary.NativeEndian

// header is what one of the first two pages says about the whole database.
type header struct {
	pageSize, root, pages, transaction uint64
	// hasFreelist is true if the file lists its free pages. Without a list, all pages outside of the tree are free.
	hasFreelist bool
}

// size is how much of the file is in use.
func (h header) size() int64 { return int64(h.pages * h.pageSize) }

// readHeader returns the newer of the two headers that are intact, as bbolt does.
func readHeader(file []byte) (header, error) {
	first, ok := parseHeader(file, 0)
	offset := uint64(os.Getpagesize())
	if ok {
		offset = first.pageSize
	}
	if second, intact := parseHeader(file, offset); intact && (!ok || second.transaction > first.transaction) {
		return second, nil
	}
	if !ok {
		return header{}, errors.New("the first pages of its database are damaged")
	}
	return first, nil
}

func parseHeader(file []byte, offset uint64) (h header, intact bool) {
	if uint64(len(file)) < offset+pageHeader+64 {
		return h, false
	}
	b, sum := file[offset+pageHeader:], fnv.New64a()
	sum.Write(b[:56])
	h = header{pageSize: uint64(native.Uint32(b[8:])), root: native.Uint64(b[16:]), pages: native.Uint64(b[40:]), transaction: native.Uint64(b[48:])}
	h.hasFreelist = native.Uint64(b[32:]) != math.MaxUint64
	return h, sum.Sum64() == native.Uint64(b[56:]) && h.pageSize >= 512 && h.pageSize <= 64<<10 && h.pages < 1<<40
}

// checkTree proves that the pages of a database are all there and form a tree with ordered keys.
func checkTree(ctx context.Context, path string) (h header, err error) {
	f, err := os.Open(path)
	if err != nil {
		return h, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return h, err
	}
	if h, err = readHeader(readHead(f, headSize)); err != nil {
		return h, bad(path, "it does not open as a database: %v", err)
	}
	if info.Size() < h.size() {
		return h, bad(path, "it is cut off: it has %d of %d bytes", info.Size(), h.size())
	}
	file, err := unix.Mmap(int(f.Fd()), 0, int(h.size()), unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		return h, fmt.Errorf("snapshots: map %s: %w", path, err)
	}
	defer unix.Munmap(file)
	t := tree{ctx: ctx, file: file, pageSize: h.pageSize, seen: make([]bool, h.pages)}
	err = guarded(func() error { return t.checkPage(h.root, nil, nil, 0) })
	switch {
	case ctx.Err() != nil:
		return h, fmt.Errorf("snapshots: verify: read %s: %w", path, context.Cause(ctx))
	case err != nil:
		return h, bad(path, "it is damaged, or was copied while etcd wrote to it (%v)", err)
	}
	return h, nil
}

// tree walks a mapped database. A position outside of a page panics, and the caller catches that.
type tree struct {
	ctx      context.Context
	file     []byte
	pageSize uint64
	seen     []bool
}

// checkPage checks a page whose keys must be at least low and, unless high is nil, less than high.
func (t tree) checkPage(id uint64, low, high []byte, depth int) error {
	if err := t.ctx.Err(); err != nil {
		return err
	}
	if id < 2 || id >= uint64(len(t.seen)) || native.Uint64(t.file[id*t.pageSize:]) != id {
		return fmt.Errorf("page %d is missing", id)
	}
	end := id + 1 + uint64(native.Uint32(t.file[id*t.pageSize+12:]))
	for i := id; i < end; i++ {
		if t.seen[i] {
			return fmt.Errorf("page %d is used twice", i)
		}
		t.seen[i] = true
	}
	return t.checkNode(t.file[id*t.pageSize:end*t.pageSize:end*t.pageSize], low, high, depth)
}

func (t tree) checkNode(page, low, high []byte, depth int) error {
	flags, count := native.Uint16(page[8:]), int(native.Uint16(page[10:]))
	if depth > maxTreeDepth || flags != leafPage && (flags != branchPage || count == 0) {
		return fmt.Errorf("page %d is no part of a tree", native.Uint64(page))
	}
	for i := range count {
		e := elementOf(page, i)
		if order := bytes.Compare(low, e.key); order > 0 || order == 0 && i > 0 || high != nil && bytes.Compare(e.key, high) >= 0 {
			return fmt.Errorf("the keys of page %d are out of order", native.Uint64(page))
		}
		low = e.key
		var err error
		switch {
		case flags == branchPage && i+1 < count:
			err = t.checkPage(e.child, low, elementOf(page, i+1).key, depth+1)
		case flags == branchPage:
			err = t.checkPage(e.child, low, high, depth+1)
		case e.bucket && native.Uint64(e.value) != 0:
			err = t.checkPage(native.Uint64(e.value), nil, nil, depth+1)
		case e.bucket: // a small one has its page in the value, behind its root and its sequence number
			err = t.checkNode(e.value[16:], nil, nil, depth+1)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// element is a key with its child page, or with its value in a leaf.
type element struct {
	key, value []byte
	child      uint64
	bucket     bool
}

func elementOf(page []byte, i int) element {
	b := page[pageHeader+i*elementSize:]
	word := func(n int) uint64 { return uint64(native.Uint32(b[4*n:])) }
	if native.Uint16(page[8:]) == branchPage {
		return element{key: b[word(0) : word(0)+word(1)], child: native.Uint64(b[8:])}
	}
	key, value, end := word(1), word(1)+word(2), word(1)+word(2)+word(3)
	return element{key: b[key:value], value: b[value:end:end], bucket: word(0)&1 != 0}
}
