package epochs

import (
	"context"
	"crypto/sha256"
	"maps"
	"slices"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/chat/epochs/internal/turns"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

const (
	// reviewEvery is how often rooms are reviewed without a cause, and how soon a failure is retried.
	reviewEvery = 10 * time.Minute
	// activeFor is how long after its last message a room's keys are still made ahead.
	activeFor = 30 * 24 * time.Hour
	// changePause spaces the reviews of a device that nobody waits for: certificates come in crowds.
	changePause = 10 * time.Second
	// maxKeeperSteps is how often a keeper makes a key for the same members while nobody writes.
	maxKeeperSteps = 2
)

// An Issuer makes the keys of a user's rooms in the background, when it is this device's turn (see
// package turns), so that no message has to wait for one. It handles the rooms in which a key is
// costly: large ones, and those behind a slow radio. The caller holds the session's lock.
type Issuer struct {
	history.Owner
	hist   *history.History
	epochs *Epochs

	rooms    map[identity.Conversation]*roomTurn
	login    time.Duration // by Clock.Elapsed, as all times here
	reviewed time.Duration
	due      time.Duration // of the next review
	awaited  bool          // a message waits for a key
	keeps    bool          // this device may keep a key tree
}

// A roomTurn is what an Issuer remembers of a room. It is not stored: if turns ran on while nodes
// are off, all members would act together when they start.
type roomTurn struct {
	need    turns.Need
	since   time.Duration     // when the need arose
	keyTime time.Duration     // Config.KeyTime when the turns began
	path    turns.Path        // by which the turns are timed
	wanted  bool              // the user has written since
	members [sha256.Size]byte // roomNeed.digest
	changed time.Duration     // when the members last changed
	served  bool              // these members have had a key
	cutOff  bool              // at the last review the need waited for contact
	issued  int               // keys that this device has made for these members
	retry   time.Duration     // the earliest next attempt after a failure
}

// Changed tells the Issuer that the members or the keys of a room may have changed.
func (is *Issuer) Changed() {
	if is.keeps || is.awaited {
		is.due = 0
	}
	is.due = min(is.due, is.reviewed+changePause)
}

// Deadline returns when Review has work, by Clock.Elapsed. Call Review then, and once a minute.
func (is *Issuer) Deadline() time.Duration { return is.due }

// Review makes the keys for which this device's turn has come. rooms returns the rooms in which the
// user may write, with true for those that need a key even without messages. Review reports whether
// a message that Awaits has held back should be tried again.
func (is *Issuer) Review(ctx context.Context, rooms func() map[identity.Conversation]bool) (retry bool) {
	now := is.Cfg.Clock.Elapsed()
	if now < is.due && now-is.reviewed < reviewEvery {
		return false
	}
	is.reviewed, is.due = now, chat.Never
	retry, is.awaited, is.keeps = is.awaited, false, false
	if is.epochs.board.MayWrite() != nil {
		return retry
	}
	writable := rooms()
	maps.DeleteFunc(is.rooms, func(c identity.Conversation, turn *roomTurn) bool {
		_, ok := writable[c]
		return !ok && !turn.wanted // a message's wait must not begin again
	})
	for c, standing := range writable {
		if is.hist.Closed() || ctx.Err() != nil {
			break
		}
		is.review(ctx, c, standing)
	}
	return retry
}

func (is *Issuer) review(ctx context.Context, c identity.Conversation, standing bool) {
	ep := is.epochs
	newest, held := ep.Ring.Newest(ep.SealedAs(c))
	info, _ := ep.Ring.Info(newest)
	if info.Worn {
		ep.wornFor(info) // its last day begins now, even if nobody writes
	}
	active := is.isActive(c)
	wanted := is.rooms[c] != nil && is.rooms[c].wanted
	dormant := !standing && !active && !wanted && (!held || info.Due)
	if dormant {
		return
	}
	n, ok := ep.assess(c)
	if !ok {
		delete(is.rooms, c)
		return
	}
	// On a packet radio a key can take an hour of airtime, so it is made only for a writer.
	unasked := !n.path.Radio && (active || standing && !Few(len(n.members)))
	turn := is.note(n)
	n.path = turn.path
	now := is.Cfg.Clock.Elapsed()
	is.keeps = is.keeps || slices.Contains(keepersOf(n.trees), ep.self())
	// Each of the nodes that are cut off, as under radio silence, would make a key of its own. Their
	// turns begin when they are in contact.
	optional := n.Need != turns.Nothing && n.Need != turns.Removal && !(n.Blocks() && turn.wanted)
	if turn.cutOff && optional {
		is.beginTurns(turn)
	}
	turn.cutOff = optional && (unasked || turn.wanted) && is.isCutOff()
	if turn.cutOff {
		is.due = min(is.due, now+time.Minute)
		return
	}
	at := max(is.turnAt(n, turn, unasked), turn.retry)
	if now < at {
		is.due = min(is.due, at)
		return
	}
	if err := is.issue(ctx, n); err != nil {
		if !history.Quiet(err) {
			is.Cfg.Log.Warn("chat: cannot make a room's next key", "err", err)
		}
		turn.retry = now + reviewEvery
		return
	}
	turn.need, turn.served = turns.Nothing, true
	turn.issued++
	is.keeps = true
}

func (is *Issuer) isCutOff() bool {
	contacts := is.Cfg.Agent.Contacts()
	return contacts.Neighbours == 0 && !contacts.Core
}

// isActive reports whether a room has had a message lately.
func (is *Issuer) isActive(c identity.Conversation) bool {
	conv := is.hist.Convs[is.hist.ConvOf(c)]
	return conv != nil && conv.At > 0 && is.Cfg.Clock.Elapsed()-time.Duration(conv.At)*time.Millisecond < activeFor
}

// note updates what is remembered of a room.
func (is *Issuer) note(n roomNeed) *roomTurn {
	now := is.Cfg.Clock.Elapsed()
	turn := is.rooms[n.in]
	if turn == nil {
		turn = &roomTurn{}
		is.rooms[n.in] = turn
	}
	if members := n.digest(); members != turn.members {
		turn.members, turn.changed, turn.served, turn.issued = members, now, false, 0
		if !turn.wanted {
			turn.keyTime = is.keyTime() // the turns begin after this change
		}
	}
	path, beginAgain := n.path, n.Need != turn.need
	switch {
	case beginAgain:
		turn.need, turn.wanted = n.Need, false
	case n.Need == turns.Full:
		path, beginAgain = n.path.Since(turn.path)
	}
	turn.path = path
	if beginAgain {
		is.beginTurns(turn)
	}
	turn.served = turn.served || !n.Blocks()
	return turn
}

func (is *Issuer) beginTurns(turn *roomTurn) {
	turn.since, turn.keyTime = is.Cfg.Clock.Elapsed(), is.keyTime()
}

func (is *Issuer) keyTime() time.Duration {
	if is.Cfg.KeyTime == nil {
		return 0
	}
	return is.Cfg.KeyTime()
}

// turnAt returns when this device meets a room's need, or chat.Never. Unless unasked is set, only a
// keeper acts without a writer.
func (is *Issuer) turnAt(n roomNeed, turn *roomTurn, unasked bool) time.Duration {
	if n.Need == turns.Nothing {
		return chat.Never
	}
	if wait, keeps := is.epochs.keeperWait(n); keeps && (turn.wanted || turn.issued < maxKeeperSteps) {
		return turn.since + wait
	}
	// If these members have had a key, its successor is by somebody who knows other members. Such
	// two would go on replacing each other's keys, with nobody writing.
	disputed := n.Blocks() && turn.served
	if !turn.wanted && (!unasked || disputed) {
		return chat.Never
	}
	wait, acts := is.epochs.rankWait(n, is.keyTime()-turn.keyTime, turn.wanted)
	if !acts {
		return chat.Never
	}
	if n.Need == turns.Removal || turn.wanted {
		return turn.since + wait
	}
	return max(turn.since, turn.changed+turns.Settling) + wait
}

func (is *Issuer) issue(ctx context.Context, n roomNeed) error {
	how := start{precedence: bundle.Priority, deal: n.Need == turns.Full}
	if !n.Blocks() {
		how = start{precedence: bundle.Routine, deal: true, standby: n.path.Standby(), otherKeepers: keepersOf(n.soundTrees())}
	}
	if is.epochs.hasEarlierRelease(n.members) {
		how.precedence = bundle.Priority
	}
	id, err := is.epochs.startEpoch(ctx, n.in, n.to, how)
	if err != nil {
		return err
	}
	return is.epochs.Ring.Use(id)
}

// Awaits reports whether a message is to wait for another member's key instead of starting one. On
// a slow path, a live position waits until it is this device's turn. Any other message waits only
// for the keepers of a key tree, and for seconds. Review says when to ask again.
func (is *Issuer) Awaits(r *history.Record) bool {
	if r.Kind != chat.KindRoom {
		return false
	}
	n, ok := is.epochs.assess(r.To())
	if !ok {
		return false
	}
	turn := is.note(n)
	n.path = turn.path
	if n.Need == turns.Nothing {
		return false
	}
	now := is.Cfg.Clock.Elapsed()
	if !turn.wanted && n.Need != turns.Removal {
		is.beginTurns(turn)
	}
	turn.wanted = true
	until := is.turnAt(n, turn, false)
	is.due = min(is.due, until)
	if !r.Live() {
		until = min(until, turn.since+n.path.WriterWait(is.epochs.awaitedKeepers(n)))
	}
	// All TAK clients send a position right after power-on, when the path may only seem fast.
	pathMayBeSlow := r.Live() && r.Prec < bundle.Immediate && n.Need != turns.Join
	if pathMayBeSlow && !n.path.Slow() {
		until = min(until, is.login+n.path.UntilKnown())
	}
	if !n.Blocks() || !n.path.Slow() && !pathMayBeSlow || now >= until {
		return false
	}
	is.due, is.awaited = min(is.due, until), true
	return true
}
