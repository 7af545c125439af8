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

// When one user's tally (batched receipt) is due, those of the node's other users in that room
// are sent with it in one joint message. Each user signs their own, and keeps it pending until
// the mesh agent has the bundle.

// maxJoint is the largest size of body and signatures, in bytes, at which the mesh still floods
// a joint message to all nodes.
const maxJoint = 3800

// A User runs a function with one user's Receipts, under that session's lock. It does nothing
// if the user has been locked.
type User func(func(*Receipts))

// A round is one attempt to send one user's tally.
type round struct {
	user        User
	body        []byte // the pending tally at the start of the attempt
	err         error
	unsentParts int // parts that the mesh agent does not have yet
}

// A part is the signed share of a user's tally for one epoch (the period of one key).
type part struct {
	round     *round
	tally     content.Tally
	signature envelope.Signature
}

// SendTallies sends the due tallies of a node's users. It holds only one session's lock at a time.
func SendTallies(ctx context.Context, users []User) { SendTalliesOn(ctx, users, AllChannels) }

// SendTalliesOn is SendTallies for the rooms whose tallies enter some channels.
func SendTalliesOn(ctx context.Context, users []User, on Channels) {
	rooms := map[identity.Conversation]bool{}
	for _, user := range users {
		user(func(rc *Receipts) {
			for c, due := range rc.tallies.due {
				if rc.Cfg.Clock.Elapsed() >= due && rc.board.MayWrite() == nil && on(rc.channelOf(rc.newestEpoch(c)).Name) {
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
		for e, epochParts := range parts {
			sendJoint(ctx, e, epochParts)
		}
		for _, r := range rounds {
			r.user(func(rc *Receipts) { rc.tallies.settle(c, r) })
		}
	}
}

// sign splits the user's pending tally by epoch. It adds the shares for joint messages to the
// given map, and sends the other shares at once.
func (ts *tallies) sign(ctx context.Context, c identity.Conversation, r *round, parts map[envelope.EpochID][]part) error {
	var o pendingTally
	ts.below.Recs.Read(owedName(c), &o)
	r.body = o.Body
	tally, _ := content.ParseTally(o.Body)
	for e, tally := range ts.byEpoch(c, ts.accepted(tally)) {
		if ts.below.Hist.Closed() {
			return chat.ErrLocked
		}
		// ErrNoKeys and ErrUnknownEpoch mean that no recipient is left, so they are not failures.
		if err := ts.signIn(ctx, c, e, part{round: r, tally: tally}, parts); err != nil && !errors.Is(err, epochs.ErrNoKeys) && !errors.Is(err, envelope.ErrUnknownEpoch) {
			return err
		}
	}
	return nil
}

// signIn signs or sends the share for epoch e. It starts a new epoch only if this device can no
// longer send in e, because otherwise every member would start one.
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
	// The share is sent alone if the epoch does not support joint messages, if the room is
	// small, or if the share may be too large for a joint message.
	alone := errors.Is(err, envelope.ErrUnsupported) || err == nil && epochs.Few(len(info.Members)) || p.tally.Ranges() > content.MaxTallied/4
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
	p.round.unsentParts++
	parts[e] = append(parts[e], p)
	return nil
}

// sendJoint sends parts in as few bundles as it can.
func sendJoint(ctx context.Context, e envelope.EpochID, parts []part) {
	var tallies []content.Tally
	var signatures []envelope.Signature
	// A restored device may have two parts for one epoch. Those go into separate bundles.
	twice := false
	for i, p := range parts {
		tallies = append(tallies, p.tally)
		signatures = append(signatures, p.signature)
		twice = twice || i > 0 && parts[i-1].round == p.round
	}
	body, err := content.JoinTallies(tallies)
	if n := len(parts); n > 1 && (err != nil || twice || len(body)+n*len(envelope.Signature{}) > maxJoint) {
		sendJoint(ctx, e, parts[:n/2])
		sendJoint(ctx, e, parts[n/2:])
		return
	}
	if err == nil {
		err = chat.ErrLocked
		parts[0].round.user(func(rc *Receipts) {
			err = rc.epochs.SendJoint(ctx, e, content.TypeTally, body, signatures, bundle.Routine, rc.Cfg.MaxTTL)
			rc.cost.add(len(body) + (len(signatures)-1)*len(envelope.Signature{}))
		})
	}
	for _, p := range parts {
		if err == nil {
			p.round.unsentParts--
		} else if !errors.Is(err, chat.ErrLocked) {
			// ErrLocked is not recorded, because another user sends the part at the next tick.
			p.round.err = err
		}
	}
}

// settle deletes a pending tally that was sent completely. If it has grown meanwhile, all of it
// is sent again. After an error it is retried in a minute.
func (ts *tallies) settle(c identity.Conversation, r *round) {
	var o pendingTally
	ts.below.Recs.Read(owedName(c), &o)
	if r.err == nil && r.unsentParts == 0 && bytes.Equal(o.Body, r.body) {
		r.err = ts.below.Recs.PutRecord(owedName(c), nil)
		if r.err == nil {
			delete(ts.due, c)
			ts.noteSent(c)
		}
	}
	if r.err != nil {
		ts.due[c] = max(ts.due[c], ts.Cfg.Clock.Elapsed()+time.Minute)
		if !history.Quiet(r.err) {
			ts.Cfg.Log.Warn("chat: cannot send batched receipts", "err", r.err)
		}
	}
}

// TakeJoint calls the callback for each tally in a joint message, as a message from that
// tally's signer. A tally waits for a retry if the callback returns false, or if its signer is
// unknown or revoked. That does not delay the other tallies. The first result reports whether
// any tally waits.
func (rc *Receipts) TakeJoint(t *history.Tx, id bundle.ID, j *envelope.Joint, take func(*envelope.Opened) bool) (waits bool, err error) {
	if j.Type != content.TypeTally {
		// A later version sent this type of joint message, so it waits for an upgrade.
		return true, nil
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
		// This device's own tallies and forged ones are skipped, and count as taken.
		if m, err := j.Said(i, body); !errors.Is(err, envelope.ErrUnknownSender) && (err != nil || take(m)) {
			taken = append(taken, i)
		}
	}
	waits = len(taken) < len(said)
	t.Then(func() {
		// When the table is full, most of its bundles have expired. Clearing it only means that
		// the tallies in the remaining bundles are processed again.
		if len(rc.taken) >= chat.MaxPending {
			clear(rc.taken)
		}
		delete(rc.taken, id)
		if waits {
			rc.taken[id] = taken
		}
	})
	return waits, nil
}
