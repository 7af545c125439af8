package border

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"golang.org/x/time/rate"

	"outrider/mesh"
	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/offline/federation"
	"outrider/offline/roster"
	"outrider/store"
)

const (
	// bucketImports records the bundles (encrypted messages) that came from other networks and
	// that this node still holds. The key is network || bundle id. The value is the bundle's
	// size in 4 bytes and, for a file, its descriptor.
	bucketImports = "border-imports"
	// The mesh agent treats imported bundles as this node's own, and so neither evicts nor
	// throttles them. Each other network is therefore limited here, to 1/storeShare of the
	// store, 1/filesShare of the space for files, and a rate of bundles with FLASH, the highest
	// precedence.
	storeShare, filesShare = 16, 4
	flashPerMinute         = 12
)

// imports tracks and limits the bundles that one other network has sent to this one.
type imports struct {
	b     *Border
	from  identity.NetworkID
	flash *rate.Limiter

	mu           sync.Mutex
	held         map[bundle.ID]imported
	bytes, files uint64 // total size of the held bundles, and of their files
}

// An imported describes one held bundle from another network.
type imported struct {
	size uint32
	file blob.Descriptor // the file that the bundle refers to; zero if none
}

func loadImports(b *Border, from identity.NetworkID) (*imports, error) {
	in := &imports{b: b, from: from, flash: rate.NewLimiter(flashPerMinute/60.0, flashPerMinute), held: map[bundle.ID]imported{}}
	for kv, err := range b.Store.List(bucketImports, string(from[:])) {
		if err != nil {
			return nil, fmt.Errorf("read what has come across: %w", err)
		}
		if len(kv.Key) == len(from)+len(bundle.ID{}) && len(kv.Value) >= 4 {
			file, _ := blob.ParseDescriptor(kv.Value[4:])
			in.add(bundle.ID([]byte(kv.Key[len(from):])), imported{binary.BigEndian.Uint32(kv.Value), file})
		}
	}
	return in, nil
}

func (in *imports) add(id bundle.ID, v imported) {
	in.held[id] = v
	in.bytes += uint64(v.size)
	in.files += v.file.Length
}

func (in *imports) key(id bundle.ID) string { return string(in.from[:]) + string(id[:]) }

func (in *imports) list() map[bundle.ID]imported {
	in.mu.Lock()
	defer in.mu.Unlock()
	return maps.Clone(in.held)
}

// room reports whether a bundle of the largest size would fit.
func (in *imports) room() bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.fits(imported{size: bundle.MaxPayload})
}

func (in *imports) fits(v imported) bool {
	return in.bytes+uint64(v.size) <= uint64(in.b.Settings.StoreLimit())/storeShare && in.files+v.file.Length <= uint64(in.b.Settings.FilesLimit())/filesShare
}

// errLater means that an item cannot be accepted now, and the other gateway should offer it again.
var errLater = errors.New("not now")

// take submits a received bundle to this network's mesh. If it returns nil, the bundle is
// either stored durably here or not needed.
func (in *imports) take(ctx context.Context, unit bundle.Bundle) (err error) {
	id, v := unit.ID(), imported{size: uint32(len(unit.Payload) + mesh.RecordCost)}
	value := binary.BigEndian.AppendUint32(nil, v.size)
	if unit.Header.Kind == bundle.KindBlob {
		if v.file, err = blob.ParseDescriptor(unit.Payload); err != nil {
			return err
		}
		value = append(value, unit.Payload...)
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	if _, known := in.held[id]; !known {
		if !in.fits(v) || unit.Header.Precedence == bundle.Flash && !in.flash.Allow() {
			return errLater
		}
		if err := in.b.Store.Commit(ctx, store.PutKV{Bucket: bucketImports, Key: in.key(id), Value: value}); err != nil {
			return errors.Join(errLater, err)
		}
		in.add(id, v)
	}
	unit.Hop = unit.Hop.Next(0)
	err = in.b.Agent.Submit(ctx, unit, mesh.SubmitOptions{})
	if err != nil && !errors.Is(err, mesh.ErrExists) && !errors.Is(err, mesh.ErrLifetime) {
		return errors.Join(errLater, err)
	}
	in.b.Wake()
	return nil
}

// prune forgets the bundles that the agent no longer holds.
func (in *imports) prune(ctx context.Context) error {
	in.mu.Lock()
	defer in.mu.Unlock()
	ids := slices.Collect(maps.Keys(in.held))
	var ops []store.Op
	for i, s := range in.b.Agent.Standings(ids) {
		if v := in.held[ids[i]]; s.Gone() || s.State == mesh.StateUnknown {
			in.bytes, in.files = in.bytes-uint64(v.size), in.files-v.file.Length
			delete(in.held, ids[i])
			ops = append(ops, store.DeleteKV{Bucket: bucketImports, Key: in.key(ids[i])})
		}
	}
	for part := range slices.Chunk(ops, store.MaxOps) {
		if err := in.b.Store.Commit(ctx, part...); err != nil {
			return err
		}
	}
	return nil
}

// importWord publishes a signed statement from the other gateway, about its users or the
// agreement, to all nodes of this network.
func (b *Border) importWord(ctx context.Context, w federation.Word) error {
	payload, err := b.Roster.Seal(w.Object())
	if err != nil {
		return err
	}
	switch v := b.Roster.Judge(payload); v.Code {
	case roster.Superseded:
		return nil
	case roster.Later:
		return errLater
	case roster.Forged:
		return v.Err
	}
	if err := b.Submit(ctx, payload, false); err != nil {
		return errors.Join(errLater, err)
	}
	b.Wake()
	return b.Roster.Apply(payload) // the next statement may depend on it
}
