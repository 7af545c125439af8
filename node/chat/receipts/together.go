package receipts

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// When the tally of one user of a node is due, those of the others in that room go with it, in
// one joint message. Each user signs their own, and owes it until the bundle is in custody.

// maxJoint is the size of body and signatures up to which a joint message is still flooded.
const maxJoint = 3800

// A User runs a function with the receipts of a user, under that session's lock. It does not if
// the user has been locked.
type User func(func(*Receipts))

// A round is the tally of one user while it is being sent.
type round struct {
	user User
	body []byte // as it was owed
	err  error
	left int // parts that are not in custody
}

// A part is what a user has signed for one epoch.
type part struct {
	of        *round
	tally     content.Tally
	signature envelope.Signature
}

// SendTallies sends the tallies of a node's users whose time has come. It holds one lock at a time.
func SendTallies(ctx context.Context, users []User) {
	rooms := map[identity.Conversation]bool{}
	for _, user := range users {
		user(func(rc *Receipts) {
			for c, due := range rc.tallies.due {
				if rc.Cfg.Clock.Elapsed() >= due && rc.board.MayWrite() == nil {
					rooms[c] = true
				}
			}
		})
	}
	for c := range rooms {
		var rounds []*round
		parts := map[envelope.EpochID][]part{}
		for _, user := range users {
			user(func(rc *Receipts) {
				if _, owes := rc.tallies.due[c]; owes && rc.board.MayWrite() == nil {
					r := &round{user: user}
					r.err = rc.tallies.sign(ctx, c, r, parts)
					rounds = append(rounds, r)
				}
			})
		}
		for e, of := range parts {
			sendJoint(ctx, e, of)
		}
		for _, r := range rounds {
			r.user(func(rc *Receipts) { rc.tallies.settle(c, r) })
		}
	}
}

// sign adds the parts of a tally for large epochs, and sends the others.
func (ts *tallies) sign(ctx context.Context, c identity.Conversation, r *round, parts map[envelope.EpochID][]part) error {
	var o owed
	ts.below.Recs.Read(owedName(c), &o)
	r.body = o.Body
	tally, _ := content.ParseTally(o.Body)
	for e, tally := range ts.byEpoch(c, ts.accepted(tally)) {
		if ts.below.Hist.Closed() {
			return chat.ErrLocked
		}
		if err := ts.signIn(ctx, c, e, part{of: r, tally: tally}, parts); err != nil && !errors.Is(err, epochs.ErrNoKeys) && !errors.Is(err, envelope.ErrUnknownEpoch) { // else nobody is left to be told
			return err
		}
	}
	return nil
}

// signIn starts no epoch if it can be helped: all members would.
func (ts *tallies) signIn(ctx context.Context, c identity.Conversation, e envelope.EpochID, p part, parts map[envelope.EpochID][]part) error {
	ep := ts.below.Epochs
	if ep.Ring.Spent(e) {
		var err error
		if e, err = ep.EpochFor(ctx, c, bundle.Priority); err != nil {
			return err
		}
	}
	signer, err := ep.Ring.Signer(e, content.TypeTally)
	info, _ := ep.Ring.Info(e)
	alone := errors.Is(err, envelope.ErrUnsupported) || err == nil && epochs.Few(len(info.Members)) || p.tally.Ranges() > content.MaxTallied/4 // a small room, or more than may fit a joint message
	if err != nil && !alone {
		return err
	}
	if !ts.adapt(&p.tally, info, alone) {
		return nil
	}
	body, err := p.tally.Signed()
	if err != nil {
		return err
	}
	if alone {
		return ts.sendAlone(ctx, e, body)
	}
	p.signature = signer.Sign(body)
	p.of.left++
	parts[e] = append(parts[e], p)
	return nil
}

// sendJoint sends parts in as few bundles as it can.
func sendJoint(ctx context.Context, e envelope.EpochID, parts []part) {
	var tallies []content.Tally
	var signatures []envelope.Signature
	twice := false // a restored device may have two parts for one epoch
	for i, p := range parts {
		tallies, signatures = append(tallies, p.tally), append(signatures, p.signature)
		twice = twice || i > 0 && parts[i-1].of == p.of
	}
	body, err := content.JoinTallies(tallies)
	if n := len(parts); n > 1 && (err != nil || twice || len(body)+n*len(envelope.Signature{}) > maxJoint) {
		sendJoint(ctx, e, parts[:n/2])
		sendJoint(ctx, e, parts[n/2:])
		return
	}
	if err == nil {
		err = chat.ErrLocked
		parts[0].of.user(func(rc *Receipts) {
			err = rc.epochs.SendJoint(ctx, e, content.TypeTally, body, signatures, bundle.Routine, rc.Cfg.MaxTTL)
			rc.cost.add(len(body) + (len(signatures)-1)*len(envelope.Signature{}))
		})
	}
	for _, p := range parts {
		if err == nil {
			p.of.left--
		} else if !errors.Is(err, chat.ErrLocked) { // else another sends it with the next tick
			p.of.err = err
		}
	}
}

// settle forgets a tally that is sent. If the user has read on meanwhile, all of it goes once more.
func (ts *tallies) settle(c identity.Conversation, r *round) {
	var o owed
	ts.below.Recs.Read(owedName(c), &o)
	if r.err == nil && r.left == 0 && bytes.Equal(o.Body, r.body) {
		if r.err = ts.below.Recs.PutRecord(owedName(c), nil); r.err == nil {
			delete(ts.due, c)
		}
	}
	if r.err != nil {
		ts.due[c] = max(ts.due[c], ts.Cfg.Clock.Elapsed()+time.Minute)
		if !history.Quiet(r.err) {
			ts.Cfg.Log.Warn("chat: cannot send batched receipts", "err", r.err)
		}
	}
}

// TakeJoint gives take each tally of a joint message as a message of its signer. One for which take
// says false, or whose signer is not known or revoked, waits and holds up no other.
func (rc *Receipts) TakeJoint(t *history.Tx, id bundle.ID, j *envelope.Joint, take func(*envelope.Opened) bool) (waits bool, err error) {
	if j.Type != content.TypeTally {
		return true, nil // of a later version
	}
	said, err := content.SplitTallies(j.Body, len(j.Signatures))
	if err != nil {
		return false, err
	}
	taken := slices.Clone(rc.taken[id])
	for i, body := range said {
		if slices.Contains(taken, i) {
			continue
		}
		if m, err := j.Said(i, body); !errors.Is(err, envelope.ErrUnknownSender) && (err != nil || take(m)) { // own and forged ones are passed over
			taken = append(taken, i)
		}
	}
	waits = len(taken) < len(said)
	t.Then(func() {
		if len(rc.taken) >= chat.MaxPending { // most have expired; the others are taken once more
			clear(rc.taken)
		}
		if delete(rc.taken, id); waits {
			rc.taken[id] = taken
		}
	})
	return waits, nil
}
