package delivery

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"

	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// The number of rows in one step of a LoginScan.
const (
	scanFirstPage = 8 // of a conversation: usually enough for its entry in the list
	scanPage      = 200
)

// A LoginScan reads all rows of a user once after login. It reports each to the history's watcher,
// completes work that a crash interrupted, and erases expired rows and those whose key never became
// durable. It works in short steps, between which the session may change the history.
//
// It first reads the conversations, each from its newest row, which is much faster than reading by
// ID. It then checks the remaining entries of the expiry index. It is not safe for concurrent use.
type LoginScan struct {
	lifetimes *Lifetimes
	cursors   map[chat.ConversationID]uint64 // of unfinished conversations: the lowest Order read
	turns     []chat.ConversationID          // the conversations left in this round
	checked   map[chat.MessageID]bool        // unexpired rows found so far; nil after Prepare has listed the rest
	rest      []string                       // keys of the expiry index that are still to be checked

	Rows   int  // how many were read
	Mended bool // an edit or reaction was applied that a crash had left unapplied
	Full   bool // some repairs were left for later, because the disk is full
}

// BeginScan applies the node's downtimes to the rows, and returns a scan that has read nothing yet.
func (lt *Lifetimes) BeginScan(ctx context.Context) (*LoginScan, error) {
	if err := lt.countNaps(ctx); err != nil {
		return nil, err
	}
	sc := &LoginScan{lifetimes: lt, cursors: map[chat.ConversationID]uint64{}, checked: map[chat.MessageID]bool{}}
	for conv := range lt.hist.Convs {
		sc.cursors[conv] = math.MaxUint64
	}
	return sc, nil
}

// scanAll runs a whole scan without a break.
func (lt *Lifetimes) scanAll(ctx context.Context) error {
	sc, err := lt.BeginScan(ctx)
	if err != nil {
		return err
	}
	if err := sc.Advance(ctx, math.MaxInt); err != nil || !sc.Full {
		return err
	}
	return fmt.Errorf("chat: sweep: %w", chat.ErrFull)
}

// Done reports whether all rows were read.
func (sc *LoginScan) Done() bool { return sc.checked == nil && len(sc.rest) == 0 }

// Cursor returns the Order from which on all rows of a conversation were read, and whether older
// rows may remain.
func (sc *LoginScan) Cursor(conv chat.ConversationID) (order uint64, more bool) {
	order, more = sc.cursors[conv]
	return order, more
}

// Advance takes steps until the scan is done or has read the given number of rows. The caller
// holds the session's lock.
func (sc *LoginScan) Advance(ctx context.Context, rows int) error {
	for !sc.Done() && sc.Rows < rows {
		if err := sc.Prepare(); err != nil {
			return err
		}
		if err := sc.Step(ctx, chat.ConversationID{}); err != nil {
			return err
		}
	}
	return nil
}

// Prepare does the part of the next step that needs no session lock. Call it before each Step.
func (sc *LoginScan) Prepare() error {
	if len(sc.cursors) > 0 || sc.checked == nil {
		return nil
	}
	lt := sc.lifetimes
	var rest []string
	for p, err := range lt.Cfg.Store.List(history.BucketChat, lt.hist.Key(history.KindExpiry)) {
		if err != nil {
			return fmt.Errorf("chat: sweep: %w", err)
		}
		id, due, err := lt.parseExpiry(p.Key)
		if err != nil {
			return err
		}
		if due || !sc.checked[id] {
			rest = append(rest, p.Key)
		}
	}
	sc.rest, sc.checked = rest, nil
	return nil
}

// Step reads one page of rows, from the preferred conversation if that is unfinished. A step that
// fails can be repeated. The caller holds the session's lock.
func (sc *LoginScan) Step(ctx context.Context, preferred chat.ConversationID) error {
	for conv := preferred; len(sc.cursors) > 0; conv = sc.nextTurn() {
		if before, more := sc.cursors[conv]; more {
			return sc.readConversation(ctx, conv, before)
		}
	}
	return sc.checkRest(ctx)
}

func (sc *LoginScan) nextTurn() chat.ConversationID {
	if len(sc.turns) == 0 {
		sc.turns = slices.Collect(maps.Keys(sc.cursors))
	}
	conv := sc.turns[0]
	sc.turns = sc.turns[1:]
	return conv
}

func (sc *LoginScan) readConversation(ctx context.Context, conv chat.ConversationID, before uint64) error {
	lt, size := sc.lifetimes, scanPage
	if before == math.MaxUint64 {
		size = scanFirstPage
	}
	rows, err := lt.Cfg.Store.Rows(lt.User, conv, before, size)
	if err != nil {
		return fmt.Errorf("chat: sweep: %w", err)
	}
	t, now := lt.hist.Begin(), lt.Elapsed()
	for _, r := range lt.hist.ReadAll(rows) {
		switch {
		case r == nil: // checkRest deals with it
		case r.Over() <= now:
			lt.hist.Watch.Stored(r) // it may be shown as a placeholder
		default:
			if err := lt.repairLiveRow(t, r); err != nil {
				return err
			}
			sc.checked[r.Msg] = true
		}
	}
	if err := sc.commit(ctx, t); err != nil {
		return err
	}
	sc.Rows += len(rows)
	if len(rows) < size {
		delete(sc.cursors, conv)
	} else {
		sc.cursors[conv] = rows[len(rows)-1].Order
	}
	return nil
}

func (sc *LoginScan) checkRest(ctx context.Context) error {
	lt := sc.lifetimes
	t, keys := lt.hist.Begin(), sc.rest[:min(len(sc.rest), scanPage)]
	for _, key := range keys {
		id, due, err := lt.parseExpiry(key)
		if err != nil {
			return err
		}
		changed := len(t.Rows)
		if err := lt.sweepOne(t, key, id, due); err != nil {
			return err
		}
		sc.Mended = sc.Mended || !due && len(t.Rows) > changed
	}
	if err := sc.commit(ctx, t); err != nil {
		return err
	}
	sc.Rows += len(keys)
	sc.rest = sc.rest[len(keys):]
	if len(sc.rest) == 0 {
		sc.rest = nil
	}
	return nil
}

// commit tolerates a full disk, which must not keep a user from reading.
func (sc *LoginScan) commit(ctx context.Context, t *history.Tx) error {
	lt := sc.lifetimes
	err := lt.hist.Commit(ctx, t)
	if !errors.Is(err, chat.ErrFull) || lt.hist.Closed() {
		return err
	}
	if !sc.Full {
		lt.Cfg.Log.Warn("chat: some tidying waits for space on the disk", "err", err)
	}
	sc.Full = true
	return nil
}
