package compat

import (
	"context"
	"slices"
	"strings"
	"testing"

	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
)

// A member with an old node is told in a plain text, is shown nothing of the group as a
// private message, and reads all of it after the update. The old program still opens a
// folder that has a group.
func TestOldNodeInAGroup(t *testing.T) {
	t.Parallel()
	old, now := Old(t), scenario.Shipped(t)
	ctx, cancel := withLimit(t)
	defer cancel()
	p := newPair(t, ctx, now, old)
	var group wire.Room
	must(t, p.alice.API.Do(ctx, "POST", "/v1/rooms", wire.NewRoom{RoomSettings: wire.RoomSettings{Title: new("Convoy")}, Group: true, Members: []string{"bob"}}, &group))
	if bob := group.Members[1]; !bob.Outdated {
		t.Errorf("%+v", bob)
	}
	var sent wire.Message
	must(t, p.alice.API.Do(ctx, "POST", "/v1/messages", wire.NewText{Draft: wire.Draft{In: group.In}, Text: "to all"}, &sent))
	_, err := p.alice.API.Send(ctx, "bob", "to you")
	must(t, err)
	private := func() {
		t.Helper()
		var got []string
		must(t, scenario.Poll(ctx, "bob's private messages", func() (bool, error) {
			in, err := p.bob.API.Inbox(ctx)
			got = nil
			for _, m := range in {
				got = append(got, m.Words())
			}
			return len(got) >= 2, err
		}))
		if slices.Sort(got); len(got) != 2 || !strings.Contains(got[0], "added you to “Convoy”") || got[1] != "to you" {
			t.Errorf("bob has %q", got)
		}
	}
	become := func(bin string) {
		t.Helper()
		must(t, p.bob.Stop())
		p.bob.Bin = bin
		must(t, p.bob.Up(ctx))
		p.bob.login(t, ctx)
	}
	inGroup := func() {
		t.Helper()
		must(t, scenario.Poll(ctx, "the group's message", func() (bool, error) {
			got, err := p.bob.textsIn(ctx, group.In)
			return slices.Equal(got, []string{"to all"}), err
		}))
	}
	private()
	become(now)
	inGroup()
	private()
	must(t, scenario.Poll(ctx, "the receipt", func() (bool, error) {
		m, err := p.alice.API.Message(ctx, sent.ID)
		return m.State == "delivered", err
	}))
	become(old)
	private()
	become(now)
	inGroup()
}

// A release and this tree each create a group. Both members write in both, and get receipts.
func TestReleasesInAGroup(t *testing.T) { withGroupReleases(t, writeInGroups) }

func writeInGroups(t *testing.T, was, is string) {
	ctx, cancel := withLimit(t)
	defer cancel()
	p := newPair(t, ctx, is, was)
	for _, s := range [][2]side{{p.alice, p.bob}, {p.bob, p.alice}} {
		var group wire.Room
		must(t, s[0].API.Do(ctx, "POST", "/v1/rooms", wire.NewRoom{RoomSettings: wire.RoomSettings{Title: new("Of " + s[0].user)}, Group: true, Members: []string{s[1].user}}, &group))
		s[0].writesIn(t, ctx, group.In, s[1])
		s[1].writesIn(t, ctx, group.In, s[0])
	}
}

// writesIn sends a text to a group and waits until the reader shows it and the receipt is back.
func (s side) writesIn(t *testing.T, ctx context.Context, group string, reader side) {
	t.Helper()
	text := "from " + s.user
	var sent wire.Message
	must(t, s.API.Do(ctx, "POST", "/v1/messages", wire.NewText{Draft: wire.Draft{In: group}, Text: text}, &sent))
	must(t, scenario.Poll(ctx, "the text "+text, func() (bool, error) {
		got, err := reader.textsIn(ctx, group)
		return slices.Contains(got, text), err
	}))
	s.reaches(t, ctx, &parcel{ids: []string{sent.ID}}, "delivered", func() {})
}

func (s side) textsIn(ctx context.Context, group string) (texts []string, err error) {
	var r wire.Room
	if err := s.API.Do(ctx, "GET", "/v1/rooms/"+group, nil, &r); err != nil {
		return nil, err
	}
	var page wire.MessagePage
	err = s.API.Do(ctx, "GET", "/v1/conversations/"+r.Conversation+"/messages", nil, &page)
	for _, m := range page.Messages {
		texts = append(texts, m.Words())
	}
	return texts, err
}
