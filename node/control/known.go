package control

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"outrider/offline/roster"
	"outrider/store"
	"outrider/store/keep"
)

// What the network has said of people and devices lies in the store, as control
// objects, sealed. When the disk ruins these, a node that meets nobody would
// know no names, and its users could not log in by theirs. So they lie once more
// in a file of the node's folder, sealed in the same way.
//
//	"outrider known 1\n", then each object after its length in 4 bytes
const (
	knownMagic = "outrider known 1\n"
	knownMax   = 8 << 20 // bytes; what is beyond comes again from neighbours

	knownSettle = 5 * time.Second // after a change, so that many are written once
	knownEvery  = time.Minute     // at most
)

func encodeKnown(objects [][]byte) []byte {
	out := []byte(knownMagic)
	for _, o := range objects {
		if len(out)+4+len(o) > knownMax {
			break
		}
		out = append(binary.BigEndian.AppendUint32(out, uint32(len(o))), o...)
	}
	return out
}

func parseKnown(raw []byte) (objects [][]byte, err error) {
	rest, ok := bytes.CutPrefix(raw, []byte(knownMagic))
	if !ok || len(raw) > knownMax {
		return nil, errors.New("no list of control objects")
	}
	for len(rest) > 0 {
		if len(rest) < 4 || uint64(binary.BigEndian.Uint32(rest)) > uint64(len(rest)-4) {
			return nil, errors.New("a list of control objects that ends early")
		}
		n := binary.BigEndian.Uint32(rest)
		objects, rest = append(objects, rest[4:4+n]), rest[4+n:]
	}
	return objects, nil
}

// inheritedPrefix marks the first entry as the record of Roster.Inherit. Release 2 skips it as
// an object that it cannot open, and writes the file without it.
const inheritedPrefix = "\x00\x00\x00\x00inherited\n"

func joinKnown(objects [][]byte, record []byte) []byte {
	return encodeKnown(append([][]byte{append([]byte(inheritedPrefix), record...)}, objects...))
}

// splitKnown takes the result of reading the file. The record is nil if there is none.
func splitKnown(raw []byte, _ keep.Verdict, readErr error) (objects [][]byte, record []byte, err error) {
	if errors.Is(readErr, fs.ErrNotExist) || errors.Is(readErr, keep.ErrDamaged) {
		return nil, nil, nil
	}
	if readErr != nil {
		return nil, nil, fmt.Errorf("node: up: %w", readErr)
	}
	objects, _ = parseKnown(raw) // none if it is damaged
	if len(objects) > 0 && bytes.HasPrefix(objects[0], []byte(inheritedPrefix)) {
		return objects[1:], objects[0][len(inheritedPrefix):], nil
	}
	return objects, nil, nil
}

// CheckCopy says why bytes are no copy of control objects.
func CheckCopy(raw []byte) error { _, err := parseKnown(raw); return err }

// Stored returns all control objects that can be read.
func (k *Replicator) Stored() (objects [][]byte, err error) {
	for _, tag := range tags(k.d.Roster) {
		for r, err := range k.d.Store.Bundles(store.Query{Index: store.ByTag, Tag: tag}) {
			if err != nil {
				return nil, err
			}
			payload, err := k.d.Store.Payload(r.ID)
			if errors.Is(err, store.ErrCorrupt) || errors.Is(err, store.ErrNotFound) {
				continue
			}
			if err != nil {
				return nil, err
			}
			objects = append(objects, payload)
		}
	}
	return objects, nil
}

// keepCopy writes the file when something has changed.
func (k *Replicator) keepCopy(ctx context.Context) {
	k.publishKnown(ctx)
	var last [sha256.Size]byte
	for ctx.Err() == nil {
		changed := k.d.Roster.Changed()
		pause(ctx, knownSettle)
		objects, err := k.Stored()
		if raw := joinKnown(objects, k.inherited); err == nil && sha256.Sum256(raw) != last {
			if err = keep.Write(k.d.Copy, raw); err == nil {
				last = sha256.Sum256(raw)
			}
		}
		if err != nil {
			k.d.Log.Warn("cannot write the roster's backup copy", "err", err)
		}
		if ctx.Err() == nil {
			pause(ctx, knownEvery)
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// pause waits, or until ctx ends.
func pause(ctx context.Context, d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
	case <-t.C:
	}
}

// remember tells the roster what the store has lost of the file, and has it
// published again.
func (k *Replicator) remember(objects [][]byte) {
	there := map[[sha256.Size]byte]bool{}
	for _, h := range k.first {
		there[sha256.Sum256(h.Payload)] = true
	}
	objects = slices.DeleteFunc(objects, func(o []byte) bool { return there[sha256.Sum256(o)] || k.d.Roster.Has(o) }) // the store may have another sealing
	for found := true; found; {                                                                                       // an object may come before its issuer
		before := len(objects)
		objects = slices.DeleteFunc(objects, k.takeKnown)
		found = len(objects) < before
	}
	if len(k.again) > 0 {
		k.d.Log.Info("restored the roster from its backup copy", "objects", len(k.again))
	}
}

// takeKnown has the roster learn an object that is news to it.
func (k *Replicator) takeKnown(o []byte) bool {
	if k.d.Roster.Judge(o).Code != roster.Accept || k.d.Roster.Apply(o) != nil {
		return false
	}
	k.again = append(k.again, o)
	return true
}

// publishKnown brings what remember found into the store. What has been
// replaced meanwhile is refused there.
func (k *Replicator) publishKnown(ctx context.Context) {
	for _, o := range k.again {
		if err := k.Submit(ctx, o, false); err != nil && ctx.Err() == nil {
			k.d.Log.Debug("a control object from the copy is not stored", "err", err)
		}
	}
	k.again = nil
}
