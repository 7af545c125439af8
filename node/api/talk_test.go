package api

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
)

func (u *fakeUser) Talk() chat.Talk { return fakeTalk{u} }

// fakeTalk answers with what it was asked, as the text of a message.
type fakeTalk struct{ u *fakeUser }

func (f fakeTalk) say(ctx context.Context, id chat.MessageID, what ...any) (chat.Message, error) {
	m, err := f.u.Message(ctx, id)
	m.Type, m.Text = chat.TypeText, strings.TrimSpace(fmt.Sprintln(what...))
	return m, err
}

func (f fakeTalk) Edit(ctx context.Context, id chat.MessageID, text string) (chat.Message, error) {
	return f.say(ctx, id, "edit", text)
}

func (f fakeTalk) React(ctx context.Context, id chat.MessageID, sign string) (chat.Message, error) {
	return f.say(ctx, id, "react", sign)
}

func (f fakeTalk) Acknowledge(ctx context.Context, id chat.MessageID) (chat.Message, error) {
	return f.say(ctx, id, "ack")
}

func (f fakeTalk) Star(ctx context.Context, id chat.MessageID, on bool) (chat.Message, error) {
	return f.say(ctx, id, "star", on)
}

func (f fakeTalk) AskAgain(ctx context.Context, id chat.MessageID, p bundle.Precedence, once string) ([]chat.Message, error) {
	m, err := f.say(ctx, id, "again", p, once)
	return []chat.Message{m}, err
}

func (f fakeTalk) Starred(context.Context) ([]chat.Message, error) {
	return []chat.Message{{In: roomNumber(1)}}, nil
}

func (f fakeTalk) Delete(ctx context.Context, id chat.MessageID) error {
	_, err := f.say(ctx, id)
	return err
}

func (f fakeTalk) Mark(_ context.Context, c identity.Conversation, ch chat.MarkChange) (chat.Marked, error) {
	return chat.Marked{In: c, Marks: chat.Marks{Muted: ch.Muted != nil, Blocked: ch.Blocked != nil}}, nil
}

func (f fakeTalk) Marked(context.Context) ([]chat.Marked, error) {
	return []chat.Marked{{In: roomNumber(1)}}, nil
}

func TestTalkCalls(t *testing.T) {
	b := newBench(t)
	token, m := b.login("Alice"), "/v1/messages/"+msg7
	for _, c := range []struct{ path, body, want string }{
		{m + "/edit", `{"text":"new"}`, `"edit new"`},
		{m + "/react", `{"reaction":"+1"}`, `"react +1"`},
		{m + "/star", `{"starred":false}`, `"star false"`},
		{m + "/again", `{"precedence":"flash"}`, `"again flash key"`},
		{"/v1/marks", `{"to":"Bob","blocked":false}`, `"blocked":true`},
	} {
		if w := b.socket("POST", c.path, c.body).bearer(token).with("Idempotency-Key", "key").want(200, ""); !strings.Contains(w.Body.String(), c.want) {
			t.Errorf("%s: %s", c.path, w.Body)
		}
	}
	for _, c := range [][2]string{
		{m + "/react", `{}`}, {m + "/star", `{}`}, {m + "/acknowledge", `{"text":"x"}`}, {m + "/again", `{"precedence":"now"}`},
		{"/v1/messages/x/edit", `{"text":"x"}`}, {"/v1/marks", `{"to":"Bob"}`}, {"/v1/marks", `{"muted":true}`},
		{"/v1/messages", `{"to":"Bob","text":"x","reply_to":"x"}`},
	} {
		b.socket("POST", c[0], c[1]).bearer(token).want(400, "bad_request")
	}
	for _, path := range []string{"/v1/starred", "/v1/marks"} {
		for header, shown := range map[string]bool{"": false, "1": true} {
			if w := b.socket("GET", path, "").bearer(token).with(wire.RoomsHeader, header).want(200, ""); strings.Contains(w.Body.String(), "room:") != shown {
				t.Errorf("%s, rooms asked for: %v: %s", path, shown, w.Body)
			}
		}
	}
}
