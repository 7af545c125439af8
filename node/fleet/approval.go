package fleet

import (
	"bytes"
	"context"
	"slices"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/fleet/note"
)

var errUnapproved = &chat.Plain{Text: "this network requires a second signature: another full admin must run `outrider update approve`", Is: api.ErrConflict}

// signerOf identifies the person who signed. All of the founder's keys count as one.
func signerOf(o note.Order) (key identity.PublicKey) {
	if o.Signer.Appointed() {
		key = o.Signer.Key
	}
	return key
}

// signers returns the admins whose command of a kind refers to another. The lock is held.
func (k *Desk) signers(kind note.Kind, of note.Order) map[identity.PublicKey]bool {
	found, id := map[identity.PublicKey]bool{}, of.ID()
	for _, o := range k.book.orders {
		if o.Kind == kind && bytes.Equal(o.Package, id) && !k.removed(o) {
			found[signerOf(o)] = true
		}
	}
	return found
}

// signaturesRequired is how many admins must sign a package. The requirement outlasts
// the admin who made it. The lock is held.
func (k *Desk) signaturesRequired() int {
	if rule, ok := k.book.orders[slot{kind: note.Require}]; ok && len(k.signers(note.Waive, rule)) < 2 {
		return 2
	}
	return 1
}

// approved reports whether a package has enough signatures. The lock is held.
func (k *Desk) approved(pack note.Order) bool {
	all := k.signers(note.Approve, pack)
	all[signerOf(pack)] = true
	return len(all) >= k.signaturesRequired()
}

// RequireSignatures sets how many admins must sign a package. Lowering it takes two admins.
func (k *Desk) RequireSignatures(ctx context.Context, q wire.NodesCall) error {
	switch q.Signatures {
	case 2:
		return k.give(ctx, q, note.Require, func(*note.Order) error { return nil })
	case 1:
		return k.give(ctx, q, note.Waive, func(o *note.Order) error {
			k.mu.Lock()
			defer k.mu.Unlock()
			o.Package = k.book.orders[slot{kind: note.Require}].ID()
			return nil
		})
	}
	return invalid("the number of signatures is 1 or 2")
}

// Approve adds a signature to the newest package, if all its programs are among the given hashes.
func (k *Desk) Approve(ctx context.Context, q wire.NodesCall) error {
	return k.give(ctx, q, note.Approve, func(o *note.Order) error {
		k.mu.Lock()
		defer k.mu.Unlock()
		pack, err := k.packageOf(q.Version)
		if err != nil {
			return err
		}
		if signerOf(pack) == signerOf(*o) {
			return &chat.Plain{Text: "you signed this package: another full admin must approve it", Is: api.ErrConflict}
		}
		for _, p := range pack.Programs {
			if !slices.Contains(q.Programs, programView(p).SHA256) {
				return invalid("the package's binary for %s is not among yours; nothing was signed", p.Arch)
			}
		}
		o.Package = pack.ID()
		return nil
	})
}

// repeatRequirement keeps the requirement and its waivers in the mesh, for nodes that join later.
func (k *Desk) repeatRequirement(ctx context.Context) {
	if time.Since(k.repeated) < k.orderLife()/2 || !k.d.Home.IsAdmin() {
		return
	}
	var due [][]byte
	k.mu.Lock()
	for _, o := range k.book.orders {
		if (o.Kind == note.Require || o.Kind == note.Waive) && k.d.Clock.Now().Sub(time.Unix(o.Made, 0)) > k.orderLife()/4 {
			due = append(due, o.Raw)
		}
	}
	k.mu.Unlock()
	for _, raw := range due {
		if k.send(ctx, raw, k.orderLife()) != nil {
			return // the next look tries again
		}
	}
	k.repeated = time.Now()
}
