package epochs

import (
	"context"
	"slices"
	"strings"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// An epoch is the period for which a conversation uses one secret, and an epoch start is the
// signed message that distributes the secret. All members of an epoch, including the archive
// user, must hold the same secret. A modified client could give the archive user a different
// secret, or none. If it gives a different secret, its signed epoch start proves that. As a
// defence against both attacks, every member forwards the secret to the archive user.

// recWrong + device is the record that stores a wrongRecord.
const recWrong = "wrong/"

// maxWrong limits the number of wrongRecords.
const maxWrong = 64

// A wrongRecord counts the epoch starts in which a device sent a wrong secret, and keeps one as
// proof.
type wrongRecord struct {
	User  identity.UserID `cbor:"1,keyasint"`
	Count int             `cbor:"2,keyasint"`
	Proof []byte          `cbor:"3,keyasint"` // for envelope.CheckWrongSecret
}

// PassOn forwards to the archive users the secret of an epoch that another device started and
// this device has just opened. A failure is only logged, because the archive user normally gets
// its own wrap (the bundle that carries the secret to one device).
func (x *OneSecret) PassOn(ctx context.Context, info envelope.EpochInfo) {
	if info.Secret == nil {
		return
	}
	var to []envelope.Recipient
	for _, m := range info.Members {
		if m.Flags&envelope.MemberCompliance == 0 {
			continue
		}
		if d, ok := x.Cfg.Roster.Device(m.Device); ok {
			// An archive user of a federated network is left out. The members of that network
			// forward the secret to their own archive user.
			if r, ok := x.epochs.Recipient(d, 0); ok && r.Abroad.Network.IsZero() {
				to = append(to, r)
			}
		}
	}
	wraps, err := x.epochs.Ring.PassOn(info.Secret, to, envelope.EpochOptions{
		Header: func(tag identity.Tag, purge envelope.PurgeKey) ([]byte, error) {
			h, err := x.epochs.Header(tag, bundle.Routine, x.Cfg.MaxTTL, bundle.PurgeKey(purge), bundle.KindEpoch, 0)
			return h.Raw(), err
		},
	})
	for _, w := range wraps {
		if err == nil {
			err = x.Submit(ctx, w)
		}
	}
	if err == nil {
		err = x.epochs.noteUnforwarded(info.ID)
	}
	if err != nil {
		x.Cfg.Log.Warn("chat: an epoch is not passed on to the archive", "err", err)
	}
}

// Submit hands a wrap to the mesh agent.
func (x *OneSecret) Submit(ctx context.Context, w envelope.Wrap) error {
	b, err := x.epochs.bundleOf(w)
	if err != nil {
		return err
	}
	return x.epochs.hist.Writer.Submit(ctx, b, nil)
}

// Keep stores the proof that a device sent this device a different secret than it sent the
// other members.
func (x *OneSecret) Keep(t *history.Tx, wrong *envelope.WrongSecret) {
	x.Cfg.Log.Warn("chat: a conversation was begun with another secret for this device than for the others; the proof is kept")
	name := recWrong + wrong.Issuer.String()
	var rec wrongRecord
	if !x.recs.Read(name, &rec) {
		n := 0
		for range x.recs.Records(recWrong) {
			n++
		}
		if n >= maxWrong {
			return
		}
	}
	if d, ok := x.Cfg.Roster.Device(wrong.Issuer); ok {
		rec.User = d.User
	}
	rec.Count++
	// A verifiable proof is never replaced. Otherwise the device could displace it with a later
	// epoch start that proves nothing.
	if !x.proofVerifies(wrong.Issuer.String(), rec.Proof) {
		rec.Proof = wrong.Proof
	}
	x.recs.Set(t, name, rec)
}

// proofVerifies reports whether a third party could verify the proof. If an epoch start did not
// decrypt at all, only this device can know that it was wrong.
func (x *OneSecret) proofVerifies(device string, proof []byte) bool {
	id, err := identity.ParseDeviceID(device)
	if err != nil {
		return false
	}
	d, ok := x.Cfg.Roster.Device(id)
	if !ok {
		return false
	}
	_, err = envelope.CheckWrongSecret(x.Cfg.Network, d.Key, proof)
	return err == nil
}

// Refused summarises the epoch starts with a wrong secret, for display.
func (x *OneSecret) Refused() (out []chat.Refused) {
	r := chat.Refused{Code: chat.RefusedSecret}
	for name := range x.recs.Records(recWrong) {
		var rec wrongRecord
		if !x.recs.Read(name, &rec) {
			continue
		}
		r.Count += rec.Count
		if x.proofVerifies(strings.TrimPrefix(name, recWrong), rec.Proof) {
			r.Proofs = append(r.Proofs, rec.Proof)
		}
		if p := x.people.Person(rec.User); !slices.ContainsFunc(r.From, func(q chat.Person) bool { return q.ID == p.ID }) {
			r.From = append(r.From, p)
		}
	}
	if r.Count == 0 {
		return nil
	}
	return []chat.Refused{r}
}

// OneSecret ensures that all members of an epoch, including the archive user, hold the same secret.
type OneSecret struct {
	history.Owner
	hist   *history.History
	recs   *history.Records
	people *People
	epochs *Epochs
}
