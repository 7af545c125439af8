package compat

import (
	"slices"
	"strings"
	"testing"

	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
)

// An old node shows a reply as its text, gets an edit and a request for acknowledgement
// as plain lines, and nothing of a reaction. After the update it has edit and reaction, and
// can be asked again. The old program still opens a folder that has all this.
func TestOldNodeAndRemarks(t *testing.T) {
	t.Parallel()
	old, now := Old(t), scenario.Shipped(t)
	ctx, cancel := withLimit(t)
	defer cancel()
	p := newPair(t, ctx, now, old)
	do := func(s side, path string, body any) (m wire.Message) {
		t.Helper()
		must(t, s.API.Do(ctx, "POST", "/v1/messages"+path, body, &m))
		return m
	}
	has := func(s side, what string, is func(wire.Message) bool) (found wire.Message, all []wire.Message) {
		t.Helper()
		must(t, scenario.Poll(ctx, what, func() (_ bool, err error) {
			all, err = s.API.Inbox(ctx)
			i := slices.IndexFunc(all, is)
			if i >= 0 {
				found = all[i]
			}
			return i >= 0, err
		}))
		return found, all
	}
	begins := func(s string) func(wire.Message) bool {
		return func(m wire.Message) bool { return strings.HasPrefix(m.Words(), s) }
	}
	become := func(bin string) {
		t.Helper()
		must(t, p.bob.Stop())
		p.bob.Bin = bin
		must(t, p.bob.Up(ctx))
		p.bob.login(t, ctx)
	}
	toBob := wire.Draft{To: "bob"}
	_, err := p.bob.API.Send(ctx, "alice", "when?")
	must(t, err)
	question, _ := has(p.alice, "the question", begins("when?"))
	answer := do(p.alice, "", wire.NewText{Draft: toBob, Text: "at six", ReplyTo: question.ID})
	do(p.alice, "/"+question.ID+"/react", wire.NewReaction{Reaction: new("+1")})
	do(p.alice, "/"+answer.ID+"/edit", wire.NewWords{Text: "at seven"})
	order := do(p.alice, "", wire.NewText{Draft: toBob, Text: "move", AskAck: true})
	if !order.Acks[0].Outdated {
		t.Errorf("%+v", order.Acks)
	}
	plain := func() {
		t.Helper()
		var all []wire.Message
		for _, line := range []string{"at six", "Correction of my message of", "move", "Please answer that you have read"} {
			_, all = has(p.bob, line, begins(line))
		}
		if i := slices.IndexFunc(all, func(m wire.Message) bool { return m.Type != "text" }); i >= 0 {
			t.Errorf("the old node shows %+v", all[i])
		}
	}
	plain()

	become(now)
	has(p.bob, "the edit", func(m wire.Message) bool { return m.Words() == "at seven" && !m.Edited.IsZero() })
	must(t, scenario.Poll(ctx, "the reaction to what the old program sent", func() (bool, error) {
		var page wire.MessagePage
		got, _ := has(p.bob, "the order", begins("move"))
		err := p.bob.API.Do(ctx, "GET", "/v1/conversations/"+got.Conversation+"/messages", nil, &page)
		return slices.ContainsFunc(page.Messages, func(m wire.Message) bool { return m.Words() == "when?" && len(m.Reactions) == 1 }), err
	}))
	do(p.alice, "/"+order.ID+"/again", nil)
	again, _ := has(p.bob, "the repetition", func(m wire.Message) bool { return m.Again })
	do(p.bob, "/"+again.ID+"/acknowledge", nil)
	must(t, scenario.Poll(ctx, "the acknowledgement", func() (bool, error) {
		var m wire.Message
		err := p.alice.API.Do(ctx, "GET", "/v1/messages/"+order.ID, nil, &m)
		return err == nil && !m.Acks[0].Time.IsZero(), err
	}))
	must(t, p.bob.API.Do(ctx, "POST", "/v1/marks", wire.MarkChange{To: "alice", Pinned: new(true)}, nil))
	become(old)
	plain()
}
