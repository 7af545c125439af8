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

	"outrider/node/internal/base/sleep"
	"outrider/offline/roster"
	"outrider/store"
	"outrider/store/keep"
)

// The roster, the node's view of the network's members, is built from the encrypted control
// objects (certificates, revocations and policies) in the store. If the disk corrupts them, an
// isolated node would know no names, and its users could not log in by name. So a file in the
// data directory holds a backup copy, encrypted in the same way. It consists of knownMagic, and
// then each object preceded by its length in 4 bytes.
const (
	knownMagic = "outrider known 1\n"
	knownMax   = 8 << 20 // bytes; neighbours resend the objects that do not fit

	copySettleDelay = 5 * time.Second // wait after a change, so that a burst needs one write
	copyMinInterval = time.Minute     // between two writes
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
		objects = append(objects, rest[4:4+n])
		rest = rest[4+n:]
	}
	return objects, nil
}

// inheritedPrefix marks the file's first entry as the record that Roster.Inherit returns,
// rather than a control object. A node of release 2 skips that entry as an object that it
// cannot decrypt, and rewrites the file without it.
const inheritedPrefix = "\x00\x00\x00\x00inherited\n"

func joinKnown(objects [][]byte, record []byte) []byte {
	return encodeKnown(append([][]byte{append([]byte(inheritedPrefix), record...)}, objects...))
}

// splitKnown parses the result of reading the backup copy. record is nil if the file has none.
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

// CheckCopy returns an error if raw is not a valid backup copy.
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

// keepCopy rewrites the backup copy whenever the roster has changed, until ctx ends.
func (k *Replicator) keepCopy(ctx context.Context) {
	k.publishRestored(ctx)
	var last [sha256.Size]byte
	for ctx.Err() == nil {
		changed := k.d.Roster.Changed()
		sleep.For(ctx, copySettleDelay)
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
			sleep.For(ctx, copyMinInterval)
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// restoreFromCopy applies the backup copy's objects that the store has lost, and queues them
// for republishing.
func (k *Replicator) restoreFromCopy(objects [][]byte) {
	stored := map[[sha256.Size]byte]bool{}
	for _, h := range k.atStart {
		stored[sha256.Sum256(h.Payload)] = true
	}
	// The store may have the same object in another encryption, so ask the roster too.
	objects = slices.DeleteFunc(objects, func(o []byte) bool { return stored[sha256.Sum256(o)] || k.d.Roster.Has(o) })
	for found := true; found; { // an object may come before its issuer
		before := len(objects)
		objects = slices.DeleteFunc(objects, k.applyRestored)
		found = len(objects) < before
	}
	if len(k.restored) > 0 {
		k.d.Log.Info("restored the roster from its backup copy", "objects", len(k.restored))
	}
}

// applyRestored applies o and queues it for republishing, if it is new to the roster.
func (k *Replicator) applyRestored(o []byte) bool {
	if k.d.Roster.Judge(o).Code != roster.Accept || k.d.Roster.Apply(o) != nil {
		return false
	}
	k.restored = append(k.restored, o)
	return true
}

// publishRestored puts the objects that restoreFromCopy found into the store. The agent refuses
// any that have been replaced meanwhile.
func (k *Replicator) publishRestored(ctx context.Context) {
	for _, o := range k.restored {
		if err := k.Submit(ctx, o, false); err != nil && ctx.Err() == nil {
			k.d.Log.Debug("a control object from the copy is not stored", "err", err)
		}
	}
	k.restored = nil
}
