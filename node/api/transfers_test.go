package api

import (
	"context"
	"testing"

	"outrider/mesh/identity"
	"outrider/mesh/steer"
	"outrider/node/chat"
	"outrider/node/internal/httpapi/httpd"
)

func (fakeTalk) Transfers() chat.Transfers { return fakeTransfers{} }

// fakeTransfers answers with the rule that it was given.
type fakeTransfers struct{}

func (f fakeTransfers) Transfer(ctx context.Context, id chat.MessageID) (chat.Transfer, error) {
	return f.Steer(ctx, id, steer.Change{})
}

func (fakeTransfers) Steer(_ context.Context, _ chat.MessageID, c steer.Change) (t chat.Transfer, err error) {
	t.Rule = c.On(t.Rule)
	return t, nil
}

func (fakeTransfers) PathOfFiles(identity.Conversation) (uint64, bool, error) { return 9600, true, nil }

func (fakeTransfers) Request(_ context.Context, id chat.MessageID) (chat.Message, error) {
	return chat.Message{ID: id}, nil
}

func TestPictureFlagsAreChecked(t *testing.T) {
	b := newBench(t)
	token := b.login("Alice")
	b.socket("POST", "/v1/files?to=Bob&name=x&photo=yes", "x").bearer(token).want(400, "bad_request")
	b.socket("POST", "/v1/photos?to=Bob&name=x&size=ready&on_request=yes", "x").bearer(token).want(400, "bad_request")
}

func TestReadTokensCannotRequestAPicture(t *testing.T) {
	if got := httpd.UserScopes.Of("POST /v1/files/{id}/request"); got != "edit" {
		t.Errorf("scope = %q, want edit: a request spends airtime", got)
	}
}

func TestSteeringIsRead(t *testing.T) {
	b := newBench(t)
	token, path := b.login("Alice"), "/v1/files/"+msg7+"/transfer"
	w := b.socket("POST", path, `{"state":"paused","way":"only-by-stick","hours":"22:00-06:00+02:00"}`).bearer(token).want(200, "")
	if got := field(t, w, "state") + " " + field(t, w, "way") + " " + field(t, w, "hours"); got != "paused only-by-stick 22:00-06:00+02:00" {
		t.Error(got)
	}
	for _, bad := range []string{`{}`, `{"state":"arrived"}`, `{"way":"pigeon"}`, `{"hours":"22-6"}`} {
		b.socket("POST", path, bad).bearer(token).want(400, "bad_request")
	}
	b.socket("POST", "/v1/files?to=Bob&name=x&way=pigeon", "x").bearer(token).want(400, "bad_request")
}
