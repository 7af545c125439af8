// Package find tests search, export and their kin on real nodes, and gives other tests a long chat.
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

// Span is over how long a seeded chat was written. Its messages live 30 days.
const Span = 20 * 24 * time.Hour

var words = strings.Fields("bridge ford north south convoy fuel water medic route clear hold move dusk dawn Brücke relay ridge checkpoint radio battery village road")

// Text is the text of a seeded message, from 0 on: "#17" and eight words.
func Text(i int) string {
	text := fmt.Sprintf("#%d", i)
	for x, n := uint32(i), 0; n < 8; n++ {
		x = x*1664525 + 1013904223
		text += " " + words[int(x>>16)%len(words)]
	}
	return text
}

// Seed writes n texts of a direct conversation into the folder of a box that is down, as the node itself
// writes them, but without sending any. user is hosted there with scenario.UserPassword; user and peer are ids.
// Every third message is the user's own. Of the newest unread, the peer's are unread. The peer has none of them.
func Seed(ctx context.Context, box *scenario.Box, user, peer string, n, unread int) (err error) {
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

	at := new(clock)
	cfg := &chat.Config{Clock: at, Log: slog.New(slog.DiscardHandler), MaxTTL: 30 * 24 * time.Hour}
	cfg.Store, _ = mail.ForChat(db)
	h := history.New(history.Owner{Cfg: cfg, User: self, Device: keys.Device.Public().DeviceID()}, vault, history.NewNaps(cfg.Store, at)).Hist
	h.Watch, h.Drop = nobody{}, func() {}
	if err := errors.Join(h.LoadKeys(), h.LoadConvs()); err != nil {
		return err
	}
	t, now := h.Begin(), time.Now()
	for i := range n {
		at.now = now.Add(-time.Minute - Span/time.Duration(n)*time.Duration(n-1-i))
		r := record(h, other, i, now.Sub(at.now))
		r.Read = !r.Out && i < n-unread
		h.Put(t, r)
		if t.Add(h.NameOps(r)...); i%10_000 == 9_999 || i == n-1 {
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
		r.Out, r.From, r.GotMS, r.Devices = true, h.Device, 0, []history.DeviceRecord{{ID: theirs, Got: true, Read: true}}
	}
	return r
}

// A clock stands at the time of each message, in a node that has just been made.
type clock struct{ now time.Time }

func (c *clock) Now() time.Time         { return c.now }
func (*clock) Trusted() bool            { return true }
func (*clock) Source() chat.ClockSource { return chat.ClockTime }
func (*clock) Elapsed() time.Duration   { return 0 }

type nobody struct{}

func (nobody) Stored(*history.Record) {}
func (nobody) Erased(*history.Record) {}
func (nobody) Close()                 {}
