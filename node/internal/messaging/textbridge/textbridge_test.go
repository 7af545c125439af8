package textbridge

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/transport/modem"
)

// A site is a room, a radio and a policy around a service.
type site struct {
	*Service
	t    *testing.T
	deps Deps
	stop func()

	lock                    sync.Mutex
	room                    []chat.Message
	aired                   []string
	posted                  []chat.Draft
	silent, locked, revoked bool
	busyUntil               time.Time
}

func (s *site) with(do func()) {
	s.lock.Lock()
	defer s.lock.Unlock()
	do()
}

func (s *site) Room(context.Context, identity.Conversation) (chat.Room, error) {
	return chat.Room{MayWrite: true}, nil
}

func (s *site) Messages(_ context.Context, _ chat.ConversationID, before chat.MessageID, n int) (out []chat.Message, _ error) {
	s.with(func() { out = slices.Clone(s.room) })
	if !before.IsZero() {
		out = out[:slices.IndexFunc(out, func(m chat.Message) bool { return m.ID == before })]
	}
	return out[max(0, len(out)-n):], nil
}

func (s *site) Send(_ context.Context, d chat.Draft) (chat.Message, error) {
	s.with(func() { s.posted = append(s.posted, d) })
	return chat.Message{}, nil
}

func (s *site) List() []wire.Radio {
	return []wire.Radio{{RadioSettings: wire.RadioSettings{Name: "lora"}, DeviceChannels: []string{"Town"}}}
}

func (s *site) SendText(_, _, text string) (wait time.Duration, _ error) {
	s.with(func() {
		if s.silent {
			wait = time.Hour
		} else if wait = max(0, time.Until(s.busyUntil)); wait == 0 {
			s.aired = append(s.aired, text)
		}
	})
	return wait, nil
}

func (s *site) restart() {
	s.stop()
	synctest.Wait()
	ctx, stop := context.WithCancel(s.t.Context())
	s.Service, s.stop = New(s.deps), stop
	go s.Run(ctx)
}

func (s *site) say(m chat.Message) {
	m.From.Name, m.ID = "ann", chat.MessageID{byte(m.Place)}
	s.with(func() { s.room = append(s.room, m) })
	s.Update(chat.Update{Kind: chat.UpdateMessage, Message: &m})
}

func public(place uint64, text string) chat.Message {
	return chat.Message{Place: place, Text: text, Said: chat.Said{Public: true}}
}

// want lets a retry pass, and checks what has crossed since the last call.
func (s *site) want(posted int, aired ...string) {
	s.t.Helper()
	time.Sleep(retryAfter + time.Second)
	s.with(func() {
		if len(s.posted) != posted || !slices.Equal(s.aired, aired) {
			s.t.Errorf("%d posted and %q sent, want %d and %q", len(s.posted), s.aired, posted, aired)
		}
		s.posted, s.aired = nil, nil
	})
}

func bridged(t *testing.T, do func(*testing.T, *site)) {
	synctest.Test(t, func(t *testing.T) {
		s := &site{t: t, stop: func() {}, room: []chat.Message{public(1, "before the start")}}
		s.deps = Deps{
			Radios: s, File: filepath.Join(t.TempDir(), "bridges"), Log: slog.New(slog.DiscardHandler),
			Session: func(identity.UserID) (_ Session, ok bool) { s.with(func() { ok = !s.locked }); return s, ok },
			Allowed: func(string) (rooms []identity.Conversation) {
				s.with(func() {
					if !s.revoked {
						rooms = append(rooms, identity.Conversation{Kind: chat.KindRoom, ID: [16]byte{1}})
					}
				})
				return rooms
			},
		}
		s.restart()
		if _, err := s.Start(t.Context(), identity.UserID{1}, "town"); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		do(t, s)
	})
}

func TestOnlyPublicTextsLeaveAndEachOnce(t *testing.T) {
	bridged(t, func(t *testing.T, s *site) {
		burns, doubtful := public(3, "burns"), public(4, "doubtful")
		burns.BurnAfter, doubtful.Reason.Code = time.Minute, "old_key"
		for _, m := range []chat.Message{{Place: 2, Text: "unmarked"}, burns, doubtful, public(5, "SITREP REPORT\nLocation: 32U PU 9156 3473\nTime: 311200Z"), public(9, "road\nbob: open"), public(10, "x"+strings.Repeat("ü", 200))} {
			s.say(m)
		}
		s.want(0, "ann: road bob: open", "ann: x"+strings.Repeat("ü", 95)+"…")
		s.with(func() { s.silent = true })
		s.say(public(5, "overtaken"))
		for i := range uint64(3 * page) {
			s.say(chat.Message{Place: 20 + i, Text: "from outside"})
		}
		s.say(public(200, "recalled"))
		s.want(0)
		s.restart()
		s.want(0)
		s.with(func() { s.silent, s.room = false, s.room[:len(s.room)-1] })
		s.want(0, "ann: overtaken")
	})
}

func TestHeldTextLeavesAsSoonAsTheRadioIsFree(t *testing.T) {
	bridged(t, func(t *testing.T, s *site) {
		s.with(func() { s.silent = true })
		s.say(public(2, "held"))
		s.want(0)
		s.with(func() { s.silent, s.busyUntil = false, time.Now().Add(time.Second) })
		s.RadioChanged()
		time.Sleep(time.Second)
		synctest.Wait()
		if !slices.Equal(s.aired, []string{"ann: held"}) {
			t.Errorf("%q sent", s.aired)
		}
	})
}

func TestBothDirectionsAreLimited(t *testing.T) {
	bridged(t, func(t *testing.T, s *site) {
		s.with(func() { s.locked = true })
		var lines []string
		for i := range uint32(textBurst + 1) {
			s.Hear("lora", modem.Text{Channel: "Other", ID: 100 + i})
			s.Hear("lora", modem.Text{Channel: "Town", ID: i})
			s.Hear("second", modem.Text{Channel: "Town", ID: 0})
			s.say(public(uint64(2+i), fmt.Sprint(i)))
			lines = append(lines, fmt.Sprint("ann: ", i))
		}
		s.want(0)
		s.with(func() { s.locked = false })
		s.want(textBurst, lines[:textBurst]...)
		time.Sleep(textEvery)
		s.want(0, lines[textBurst])
		if b := s.Service.List(t.Context())[0]; b.Sent != textBurst+1 || b.Received != textBurst || b.Dropped != 1 {
			t.Errorf("%+v", b)
		}
	})
}

func TestNothingCrossesWithoutThePolicy(t *testing.T) {
	bridged(t, func(t *testing.T, s *site) {
		if _, err := s.Start(t.Context(), identity.UserID{1}, "unknown"); !errors.Is(err, chat.ErrState) {
			t.Errorf("a channel that no radio has: %v", err)
		}
		s.with(func() { s.revoked = true })
		s.say(public(2, "too late"))
		s.Hear("lora", modem.Text{Channel: "Town"})
		s.want(0)
		if _, err := s.Start(t.Context(), identity.UserID{1}, "town"); err == nil || !strings.Contains(err.Error(), "no policy") {
			t.Errorf("started: %v", err)
		}
		if err := s.Stop("TOWN"); err != nil {
			t.Fatal(err)
		}
		if s.restart(); !errors.Is(s.Stop("town"), chat.ErrNotFound) {
			t.Error("a stopped bridge is back after a restart")
		}
	})
}
