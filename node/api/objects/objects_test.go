package objects

import (
	"context"
	"errors"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/atak/cot"
	"outrider/atak/object"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
)

var (
	all = identity.Conversation{Kind: chat.KindRoom, ID: [16]byte{1}}
	bob = identity.With(identity.UserID{2})
)

// The tests go through the adapters of release 2, and so cover those too.
var listCall, putCall, removeCall = Calls()["GET /v1/objects"], Calls()["PUT /v1/objects/{id}"], Calls()["DELETE /v1/objects/{id}"]

// A shelf keeps the last that was put in each conversation.
type shelf struct {
	chat.Items
	items []chat.Item
}

func (s *shelf) Put(_ context.Context, d chat.ItemDraft) (chat.Item, error) {
	if d.To.IsZero() {
		d.To = all
	}
	i := chat.Item{
		In: d.To, Everybody: d.To == all, Space: d.Space, Key: d.Key, Body: d.Body, Deleted: d.Body == nil, Personal: d.Personal,
		Precedence: d.Precedence, Author: chat.Person{Self: true}, Version: uint64(time.Now().UnixNano()),
	}
	s.items = append(slices.DeleteFunc(s.items, func(o chat.Item) bool { return o.In == i.In && o.Key == i.Key }), i)
	return i, nil
}

func (s *shelf) List(_ context.Context, _, key string) ([]chat.Item, error) {
	return slices.DeleteFunc(slices.Clone(s.items), func(i chat.Item) bool { return key != "" && i.Key != key }), nil
}

func (s *shelf) call(do Call, target, id, body string) (any, error) {
	r := Request{Request: httptest.NewRequest("GET", target, nil), User: s, Now: time.Now()}
	r.SetPathValue("id", id)
	r.Whom = func(string, string) (identity.Conversation, error) { return bob, nil }
	r.Body = func(into any) error {
		if into == nil {
			return nil
		}
		return wire.Parse([]byte(body), into)
	}
	return do(r)
}

func (s *shelf) put(t *testing.T, id, body string) wire.Object {
	t.Helper()
	o, err := s.call(putCall, "/", id, body)
	if err != nil {
		t.Fatal(err)
	}
	return o.(wire.Object)
}

func (s *shelf) list(query string) []wire.Object {
	out, _ := s.call(listCall, "/"+query, "", "")
	return out.(wire.Objects).Objects
}

func TestAChangeKeepsWhatAClientSaidAndGoesToNobodyNew(t *testing.T) {
	xml, err := os.ReadFile("../../../atak/object/testdata/nineline.xml")
	if err != nil {
		t.Fatal(err)
	}
	e, _ := cot.ParseXML(xml)
	s := &shelf{items: []chat.Item{{In: bob, Space: object.Space, Key: "n", Body: e.Compact()}}}
	if o := s.put(t, "n", `{"kind":"marker","label":"moved","points":[[1,2]]}`); o.In != bob.String() || o.Everybody || o.Type != "b-r-f-h-c" || len(s.items) != 1 {
		t.Errorf("%+v", o)
	}
	if e, _ = object.Unpack("n", s.items[0].Body); e.Find("_medevac_") == nil || e.Point.Lat != 1 {
		t.Errorf("%s", e.XML())
	}
	s.put(t, "n", `{"in":"everybody","kind":"marker","label":"for all","points":[[1,2]]}`)
	if got := s.list(""); len(got) != 1 || got[0].Label != "for all" || !got[0].Everybody {
		t.Errorf("in two conversations: %+v", got)
	}
	gone := chat.ItemChange{Item: chat.Item{In: all, Space: object.Space, Key: "n", Deleted: true}, Beside: s.items[:1]}
	if o, _ := Changed(chat.Update{Kind: chat.UpdateItem, Item: &gone}); o.Deleted || o.Label != "moved" {
		t.Errorf("deleted in one of them: %+v", o)
	}
	if _, err := s.call(removeCall, "/", "n", ""); err != nil || len(s.list("")) > 0 {
		t.Errorf("deleted: %v, %+v", err, s.list(""))
	}
	if _, err := s.call(removeCall, "/", "n", ""); !errors.Is(err, chat.ErrNotFound) {
		t.Errorf("deleted twice: %v", err)
	}
}

func TestAnAlertIsFlashAndItsAuthorsAlone(t *testing.T) {
	s := new(shelf)
	const alert = `{"kind":"emergency","points":[[1,2]]}`
	s.put(t, "m", `{"kind":"marker","points":[[1,2]]}`)
	s.put(t, "911", alert)
	if i := s.items[1]; !i.Personal || i.Precedence != bundle.Flash || len(s.list("?kind=emergency")) != 1 {
		t.Errorf("%+v", i)
	}
	s.items[1].Author.Self = false
	for _, do := range []Call{putCall, removeCall} {
		if _, err := s.call(do, "/", "911", alert); !errors.Is(err, chat.ErrState) {
			t.Errorf("another's alert: %v", err)
		}
	}
	s.items[1].Personal = false // which anybody could replace
	if got := s.list(""); len(got) != 1 {
		t.Errorf("%+v", got)
	}
}

func TestWhatIsNoObjectIsRefused(t *testing.T) {
	for id, body := range map[string]string{
		"a": `{"kind":"marker","points":[[1]]}`, "b": `{"kind":"line","points":[[1,2]]}`, "c": `{"id":"d","kind":"marker","points":[[1,2]]}`,
		"OUTRIDER-x": `{"kind":"marker","points":[[1,2]]}`, strings.Repeat("x", 513): `{"kind":"marker","points":[[1,2]]}`,
	} {
		s := new(shelf)
		if _, err := s.call(putCall, "/", id, body); !errors.Is(err, chat.ErrInvalid) || len(s.items) > 0 {
			t.Errorf("%.20s %s: %v", id, body, err)
		}
	}
}
