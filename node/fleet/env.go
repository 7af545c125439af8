package fleet

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"io/fs"
	"time"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/fleet/boot"
	"outrider/node/fleet/note"
	"outrider/store/keep"
)

// env gives the components access to the node. It has no state of its own.
type env struct {
	Deps
	self identity.NodeID
}

// send submits a note to the mesh. The note is never purged, because every node is to read it.
func (e *env) send(ctx context.Context, raw []byte, life time.Duration) error {
	b, err := e.bundleOf(raw, life)
	if err != nil {
		return err
	}
	return e.submit(ctx, b)
}

func (e *env) submit(ctx context.Context, b bundle.Bundle) error {
	defer e.Wake()
	return e.Agent.Submit(ctx, b, mesh.SubmitOptions{NoReceipt: true})
}

func (e *env) bundleOf(raw []byte, life time.Duration) (bundle.Bundle, error) {
	var key bundle.PurgeKey
	rand.Read(key[:])
	secret := e.Roster.Secrets()[0]
	tag := note.Tag(secret)
	h := bundle.Header{Version: bundle.Version, Tag: tag, Lifetime: life, Commitment: key.Commit(tag), Kind: bundle.KindMessage}
	return bundle.New(h, note.Seal(secret, raw), 0)
}

// orderLife is the lifetime of an order's bundle, and the time within which a node may begin
// the order.
func (e *env) orderLife() time.Duration { return e.Roster.Root().Preset().MaxDelay() }

// trusted reports whether an order's admin is authorised now.
func (e *env) trusted(o note.Order) bool {
	return !e.removed(o) && o.Signer.CheckTime(e.Clock) == nil
}

func (e *env) removed(o note.Order) bool {
	return e.Roster.KeyRevoked(o.Signer.Key) || e.Roster.Removed(o.Signer)
}

// holdsSlot reports whether only a higher number can replace o. That is always so for a
// requirement, because otherwise replaying an older, waived one would end it.
func (e *env) holdsSlot(o note.Order) bool { return o.Kind == note.Require || e.trusted(o) }

// stale reports whether it is too late to begin an order. A package is never stale, because it
// does nothing without a rollout order.
func (e *env) stale(o note.Order) bool {
	return o.Kind != note.Package && e.Clock.Trusted() && e.Clock.Now().After(time.Unix(o.Made, 0).Add(e.orderLife()))
}

// The state is saved in four files, each encrypted with a key of this node. A file is a list of
// entries, each preceded by its length as a varint.
const (
	ordersFile  = "orders"
	reportsFile = "reports" // each report is preceded by its time; on an admin's node only
	saidFile    = "said"    // what this node's last report said
	linksFile   = "links"
)

func (e *env) fileKey() [32]byte {
	return identity.Derive(e.Home.Key().Seed(), identity.LabelFleetBook)
}

func (e *env) writeFile(name string, entries ...[]byte) error {
	var plain []byte
	for _, entry := range entries {
		plain = append(binary.AppendUvarint(plain, uint64(len(entry))), entry...)
	}
	if err := boot.MakeFolder(e.Home.Place()); err != nil {
		return err
	}
	return keep.Write(e.Home.Place(boot.Folder, name), identity.Seal(e.fileKey(), plain, []byte(name)))
}

// readFile returns a state file's entries, or none if it is lost: the mesh still has the recent
// notes.
func (e *env) readFile(name string) [][]byte {
	open := func(raw []byte) ([]byte, error) { return identity.Open(e.fileKey(), raw, []byte(name)) }
	raw, _, err := keep.Read(e.Home.Place(boot.Folder, name), func(raw []byte) error { _, err := open(raw); return err }, e.Home.Shelf())
	if err == nil {
		raw, err = open(raw)
	}
	if err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			e.Log.Warn("cannot read the saved node reports", "file", name, "err", err)
		}
		return nil
	}
	return entriesOf(raw)
}

func entriesOf(plain []byte) (entries [][]byte) {
	for {
		n, size := binary.Uvarint(plain)
		if size <= 0 || n > uint64(len(plain)-size) {
			return entries
		}
		entries = append(entries, bytes.Clone(plain[size:size+int(n)]))
		plain = plain[size+int(n):]
	}
}

// members returns the unrevoked nodes, with the expiry of their certificates.
func (e *env) members() map[identity.NodeID]time.Time {
	all := map[identity.NodeID]time.Time{}
	all[e.self], _ = e.Roster.OwnUntil()
	for _, p := range e.Roster.Places() {
		if p.Cert.Class == identity.ClassNode {
			all[p.Cert.NodeID()] = p.Ends
		}
	}
	return all
}

func (e *env) isNodeOrCore(neighbour identity.NodeID) bool {
	return neighbour == e.Core || e.Roster.HeardOfNode(neighbour)
}
