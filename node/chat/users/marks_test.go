package users

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
)

func (d *device) mark(in identity.Conversation, c chat.MarkChange) {
	must(d.talk().Mark(d.node.w.t.Context(), in, c))
}

// wantListed compares the list of conversations, with unread and loud ones.
func (d *device) wantListed(want string) {
	d.node.w.t.Helper()
	var out []string
	for _, c := range must(d.session().Conversations(d.node.w.t.Context())) {
		out = append(out, fmt.Sprintf("%s %d/%d", c.With.Name, c.Loud, c.Unread))
	}
	if got := strings.Join(out, ", "); got != want {
		d.node.w.t.Errorf("%s lists %q, want %q", d.user.name, got, want)
	}
}

// told are the texts of the new messages that a device's screens were told of, muted ones apart.
func (d *device) told() (out []string) {
	d.node.change(func() {
		for _, u := range d.node.updates {
			if u.Kind == chat.UpdateMessage && !u.Message.Out && !u.Message.Muted {
				out = append(out, u.Message.Text)
			}
		}
		d.node.updates = nil
	})
	return out
}

func TestMuteAndPinOnAllDevices(t *testing.T) {
	group(t, 3, "BC", func(t *testing.T, q *squad) {
		a, b := q.one("A"), q.one("B")
		second := q.another(b.user)
		q.says("A", "hello")
		q.settle()
		b.mark(q.in, chat.MarkChange{Muted: new(true), Pinned: new(true)})
		q.settle()
		second.node.restart()
		b.told()
		second.told()
		for p := range bundle.Flash + 1 {
			a.send(chat.Draft{To: q.in, Text: p.String(), Precedence: p})
		}
		q.says("A", "@c")
		q.says("A", "@b")
		q.settle()
		a.text(b.user, "direct")
		q.settle()
		for _, d := range []*device{b, second} {
			if got := d.told(); !slices.Equal(got, []string{"immediate", "flash", "@b", "direct"}) {
				t.Errorf("not muted: %q", got)
			}
			d.wantListed("Convoy 3/7, A 0/1")
		}
		must(b.session().Read(t.Context(), b.find(q.in, "flash").ID))
		second.mark(q.in, chat.MarkChange{Pinned: new(false)})
		q.settle()
		b.wantListed("A 0/1, Convoy 2/6")
		for _, d := range q.who("AC") {
			if marks := must(d.talk().Marked(t.Context())); len(marks) > 0 {
				t.Errorf("%s has %+v", d.user.name, marks)
			}
		}
	})
}

// A star or a deletion may reach the other device before the message does.
func TestStarAndDeleteOnAllDevices(t *testing.T) {
	inSquad(t, 2, func(t *testing.T, q *squad) {
		a, b, in := q.one("A"), q.one("B"), with(q.one("A").user.id)
		second := q.another(b.user)
		q.settle()
		for _, text := range []string{"keep", "secret"} {
			a.send(chat.Draft{To: with(b.user.id), Text: text, TTL: time.Hour})
		}
		q.among("AB")
		var before int
		b.node.change(func() { before = len(b.node.held) })
		must(b.talk().Star(t.Context(), b.find(in, "keep").ID, true))
		must(0, b.talk().Delete(t.Context(), b.find(in, "secret").ID))
		giveSome(b.node, second.node, func(all []bundle.Bundle) []bundle.Bundle { return all[before:] })
		q.settle()
		for _, d := range []*device{b, second} {
			if got := texts(must(d.talk().Starred(t.Context()))); !slices.Equal(got, []string{"keep"}) {
				t.Errorf("starred: %q", got)
			}
			d.wantListed("A 0/1")
		}
		wantShredded(t, "secret", b, second)
		wantSeen(t, with(b.user.id), q.who("A"), "keep", "secret")
		must(0, second.talk().Delete(t.Context(), second.find(in, "keep").ID))
		q.settle()
		wantShredded(t, "keep", b, second)
		q.off(38 * 24 * time.Hour)
		locked(t, b.session(), func(s *Session) error {
			for name := range s.parts.Recs.Records("mark/") {
				t.Errorf("%s outlives its message", name)
			}
			return nil
		})
	})
}

func TestBlock(t *testing.T) {
	group(t, 3, "BC", func(t *testing.T, q *squad) {
		a, b, ctx := q.one("A"), q.one("B"), t.Context()
		second, fromA := q.another(b.user), with(a.user.id)
		q.says("A", "hello")
		q.settle()
		b.mark(fromA, chat.MarkChange{Blocked: new(true)})
		q.settle()
		b.told()
		second.told()

		hidden := a.send(chat.Draft{To: with(b.user.id), Text: "hidden", Precedence: bundle.Flash})
		must(a.session().SendFile(ctx, chat.FileDraft{To: with(b.user.id), Name: "f"}, strings.NewReader("x")))
		must(a.session().SendLocation(ctx, chat.LocationDraft{To: with(b.user.id), Location: chat.Location{Lat: 1, Lon: 2}}))
		a.send(chat.Draft{To: q.in, Text: "in the old room", Ask: true})
		brought := must(a.session().CreateRoom(ctx, chat.RoomDraft{Group: true, Edit: room.Edit{Title: new("Spam")}, Members: q.ids("BC")}))
		a.send(chat.Draft{To: brought.In, Text: "in the new one"})
		q.settle()
		q.settle()
		for _, d := range []*device{b, second} {
			d.wantListed("Convoy 0/2")
			if got := d.told(); !slices.Equal(got, []string{"in the old room"}) {
				t.Errorf("the screens were told %q", got)
			}
			if n := len(d.list(fromA)) + len(must(d.session().Files(ctx, chat.MessageID{}, 10))) + len(must(d.session().Places(ctx))); n > 0 {
				t.Errorf("%d messages are shown", n)
			}
		}
		a.wantState(hidden.ID, chat.StateDelivered)
		if r := must(a.session().Room(ctx, brought.In)); len(r.Members) != 2 {
			t.Errorf("B has not left: %+v", r.Members)
		}
		if _, err := b.session().Send(ctx, chat.Draft{To: fromA, Text: "x"}); !errors.Is(err, chat.ErrState) {
			t.Errorf("writing to who is blocked: %v", err)
		}
		must(b.talk().Acknowledge(ctx, b.find(q.in, "in the old").ID))

		second.mark(fromA, chat.MarkChange{Blocked: new(false)})
		q.settle()
		if got := answers(a.find(q.in, "in the old")); got != "C? B!" {
			t.Error(got)
		}
		for _, d := range []*device{b, second} {
			if got := texts(d.list(fromA)); len(got) != 3 || got[0] != "hidden" || len(d.list(brought.In)) > 0 {
				t.Errorf("after the block: %q", got)
			}
		}
	})
}

func TestDecline(t *testing.T) {
	group(t, 3, "BC", func(t *testing.T, q *squad) {
		b := q.one("B")
		second := q.another(b.user)
		q.says("A", "hello")
		q.settle()
		b.mark(q.in, chat.MarkChange{Declined: new(true)})
		q.settle()
		q.wantMembers("AC", "Convoy:AC")
		b.wantListed("")
		second.wantListed("")
		if rooms := must(b.session().Rooms(t.Context())); len(rooms) > 0 {
			t.Errorf("still listed: %+v", rooms)
		}
		q.do("A", q.add("B"))
		q.settle()
		b.wantListed("Convoy 0/1")
		q.do("B", leave)
		q.settle()
		second.wantListed("Convoy 0/1")
	})
}
