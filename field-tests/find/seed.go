// Package find tests search, export and related features on real nodes. Seed gives other tests
// a long conversation.
package find

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"outrider/field-tests/scenario"
	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/chat/history"
	"outrider/node/home"
	"outrider/node/mail"
	"outrider/store"
)

// Span is the period over which the messages of Seed are dated. Their lifetime is 30 days.
const Span = 20 * 24 * time.Hour

var words = strings.Fields("bridge ford north south convoy fuel water medic route clear hold move dusk dawn Brücke relay ridge checkpoint radio battery village road")

// Text returns the text of seeded message i, counted from 0: a number such as "#17", and eight words.
func Text(i int) string {
	text := fmt.Sprintf("#%d", i)
	for x, n := uint32(i), 0; n < 8; n++ {
		x = x*1664525 + 1013904223
		text += " " + words[int(x>>16)%len(words)]
	}
	return text
}

// Seed writes a direct conversation of n texts into the history of a stopped node, in the
// node's own format. Nothing is sent, so the peer has none of them. The arguments user and peer
// are user IDs, and the user must be hosted on the node with scenario.UserPassword.
//
// Every third message is outgoing. The incoming messages are marked as read, except those among
// the last unreadTail messages of the conversation.
func Seed(ctx context.Context, box *scenario.Box, user, peer string, n, unreadTail int) (err error) {
	self, err := identity.ParseUserID(user)
	if err != nil {
		return err
	}
	other, err := identity.ParseUserID(peer)
	if err != nil {
		return err
	}
	folder, err := home.Open(box.Dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, folder.Close()) }()
	db, err := store.Open(folder.Place("db"), store.Options{})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	keys, err := folder.Accounts.OpenKeys(ctx, self, []byte(scenario.UserPassword))
	if err != nil {
		return err
	}
	vault, err := folder.Accounts.OpenVault(self, keys.KEK)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, vault.Close()) }()

	fakeClock := new(clock)
	cfg := &chat.Config{Clock: fakeClock, Log: slog.New(slog.DiscardHandler), MaxTTL: 30 * 24 * time.Hour}
	cfg.Store, _ = mail.ForChat(db)
	h := history.New(history.Owner{Cfg: cfg, User: self, Device: keys.Device.Public().DeviceID()}, vault, history.NewNaps(cfg.Store, fakeClock)).Hist
	h.Watch, h.Drop = noopWatcher{}, func() {}
	if err := errors.Join(h.LoadKeys(), h.LoadConvs()); err != nil {
		return err
	}
	t, now := h.Begin(), time.Now()
	for i := range n {
		fakeClock.now = now.Add(-time.Minute - Span/time.Duration(n)*time.Duration(n-1-i))
		r := record(h, other, i, now.Sub(fakeClock.now))
		r.Read = !r.Out && i < n-unreadTail
		h.Put(t, r)
		t.Add(h.NameOps(r)...)
		if i%10_000 == 9_999 || i == n-1 {
			if err := h.Commit(ctx, t); err != nil {
				return err
			}
			t = h.Begin()
		}
	}
	return nil
}

func record(h *history.History, peer identity.UserID, i int, age time.Duration) *history.Record {
	theirs := identity.DeviceID{1}
	r := &history.Record{
		Msg: history.NewID(), In: peer, From: theirs, Type: chat.TypeText, Text: Text(i), SentMS: h.NowMS(), GotMS: h.NowMS(), State: chat.StateDelivered,
		TTL: int64(h.Cfg.MaxTTL / time.Second), Ends: int64((h.Cfg.MaxTTL - age) / time.Second), Sealed: &history.SealedRecord{Index: uint32(i), Taken: true},
	}
	if i%3 == 0 {
		r.Out = true
		r.From = h.Device
		r.GotMS = 0
		r.Devices = []history.DeviceRecord{{ID: theirs, Got: true, Read: true}}
	}
	return r
}

// A clock is set to the time of each message in turn. Its elapsed time is always 0, as on a new node.
type clock struct{ now time.Time }

func (c *clock) Now() time.Time         { return c.now }
func (*clock) Trusted() bool            { return true }
func (*clock) Source() chat.ClockSource { return chat.ClockTime }
func (*clock) Elapsed() time.Duration   { return 0 }

// noopWatcher ignores the history's change notifications.
type noopWatcher struct{}

func (noopWatcher) Stored(*history.Record) {}
func (noopWatcher) Erased(*history.Record) {}
func (noopWatcher) Close()                 {}
