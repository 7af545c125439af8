package fleet

import (
	"bytes"
	"context"
	"slices"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/fleet/note"
	"outrider/node/internal/httpapi/apierr"
)

var errUnapproved = &chat.Plain{Text: "this network requires a second signature: another full admin must run `outrider update approve`", Is: apierr.ErrConflict}

// signerOf identifies the admin who signed o. All of the founder's keys count as one, the zero key.
func signerOf(o note.Order) (key identity.PublicKey) {
	if o.Signer.Appointed() {
		key = o.Signer.Key
	}
	return key
}

// signers returns the admins who have an order of this kind that refers to the order of. The
// caller holds the lock.
func (lg *ledger) signers(kind note.Kind, of note.Order) map[identity.PublicKey]bool {
	found, id := map[identity.PublicKey]bool{}, of.ID()
	for _, o := range lg.orders {
		if o.Kind == kind && bytes.Equal(o.Package, id) && !lg.env.removed(o) {
			found[signerOf(o)] = true
		}
	}
	return found
}

// signaturesRequired returns how many admins must sign a package. The requirement outlasts the
// admin who made it. The caller holds the lock.
func (lg *ledger) signaturesRequired() int {
	if rule, ok := lg.orders[slot{kind: note.Require}]; ok && len(lg.signers(note.Waive, rule)) < 2 {
		return 2
	}
	return 1
}

// approved reports whether a package has enough signatures. The caller holds the lock.
func (lg *ledger) approved(pack note.Order) bool {
	all := lg.signers(note.Approve, pack)
	all[signerOf(pack)] = true
	return len(all) >= lg.signaturesRequired()
}

// RequireSignatures sets how many admins must sign a package. Lowering it takes two admins.
func (is *issuer) RequireSignatures(ctx context.Context, q wire.NodesCall) error {
	switch q.Signatures {
	case 2:
		return is.issue(ctx, q, note.Require, func(*note.Order) error { return nil })
	case 1:
		return is.issue(ctx, q, note.Waive, func(o *note.Order) error {
			o.Package = is.ledger.latest(note.Require).ID()
			return nil
		})
	}
	return invalid("the number of signatures is 1 or 2")
}

// Approve adds a signature to the newest package, if all its programs are among the given hashes.
func (is *issuer) Approve(ctx context.Context, q wire.NodesCall) error {
	return is.issue(ctx, q, note.Approve, func(o *note.Order) error {
		pack, _, err := is.ledger.packageOf(q.Version)
		if err != nil {
			return err
		}
		if signerOf(pack) == signerOf(*o) {
			return &chat.Plain{Text: "you signed this package: another full admin must approve it", Is: apierr.ErrConflict}
		}
		for _, p := range pack.Programs {
			if !slices.Contains(q.Programs, programView(p).SHA256) {
				return invalid("the package's binary for %s is not among yours; nothing was signed", p.Arch)
			}
		}
		o.Package = pack.ID()
		return is.env.checkRelease(q)
	})
}

// repeatRequirement resends the two-signature requirement and its waivers before their bundles
// expire, for nodes that join later.
func (u *updater) repeatRequirement(ctx context.Context) {
	if time.Since(u.repeated) < u.env.orderLife()/2 || !u.env.Home.IsAdmin() {
		return
	}
	for _, raw := range u.ledger.agedRequirements() {
		if u.env.send(ctx, raw, u.env.orderLife()) != nil {
			return // the next step tries again
		}
	}
	u.repeated = time.Now()
}

// agedRequirements returns the requirement and waivers that are old enough to be sent again.
func (lg *ledger) agedRequirements() (due [][]byte) {
	lg.mu.Lock()
	defer lg.mu.Unlock()
	for _, o := range lg.orders {
		if (o.Kind == note.Require || o.Kind == note.Waive) && lg.env.Clock.Now().Sub(time.Unix(o.Made, 0)) > lg.env.orderLife()/4 {
			due = append(due, o.Raw)
		}
	}
	return due
}
