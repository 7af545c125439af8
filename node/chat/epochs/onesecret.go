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

// All members of an epoch must hold the same secret, the archive's reader among them.
// A changed program could give the reader another one, or none. The first is proven by
// what its device has signed; against both, each member passes the secret on.

// recWrong + device: a wrongRecord, what it signed last.
const recWrong = "wrong/"

// maxWrong is how many devices are remembered for it.
const maxWrong = 64

type wrongRecord struct {
	User  identity.UserID `cbor:"1,keyasint"`
	Count int             `cbor:"2,keyasint"`
	Proof []byte          `cbor:"3,keyasint"` // for envelope.CheckWrongSecret
}

// PassOn gives the readers the secret of an epoch that another device has started and
// this one has just opened. That a reader cannot be reached keeps nobody from reading:
// in the rule the reader has its own wrap.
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
			if r, ok := x.epochs.Recipient(d, 0); ok && r.Abroad.Network.IsZero() { // the people of each network see to its own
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
	if err != nil {
		x.Cfg.Log.Warn("chat: an epoch is not passed on to the archive", "err", err)
	}
}

func (x *OneSecret) Submit(ctx context.Context, w envelope.Wrap) error {
	b, err := x.epochs.bundleOf(w)
	if err != nil {
		return err
	}
	return x.Cfg.Agent.Submit(ctx, b, nil)
}

// Keep remembers the proof that a device gave this one another secret.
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
	if !x.convinces(wrong.Issuer.String(), rec.Proof) { // else one more start that proves nothing to others would undo it
		rec.Proof = wrong.Proof
	}
	x.recs.Set(t, name, rec)
}

// convinces tells whether a proof would convince anybody else. What did not open at all
// is known to be wrong here only.
func (x *OneSecret) convinces(device string, proof []byte) bool {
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

// Refused lists them for people.
func (x *OneSecret) Refused() (out []chat.Refused) {
	r := chat.Refused{Code: chat.RefusedSecret}
	for name := range x.recs.Records(recWrong) {
		var rec wrongRecord
		if !x.recs.Read(name, &rec) {
			continue
		}
		r.Count += rec.Count
		if x.convinces(strings.TrimPrefix(name, recWrong), rec.Proof) {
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

// OneSecret sees to it that all members of an epoch hold one secret.
type OneSecret struct {
	history.Owner
	hist   *history.History
	recs   *history.Records
	people *People
	epochs *Epochs
}
