package users

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope/content"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// sendShared has A send a file that has a content ID.
func (q *squad) sendShared(to *user, file []byte) *history.Record {
	a := q.one("A")
	m := a.sendMap(chat.FileDraft{To: with(to.id), ContentID: "x"}, file)
	return must(a.session().parts.Hist.Get(m.ID))
}

func TestRecipientsShareABlobButNoPurgeKey(t *testing.T) {
	inNetwork(t, 4, func(t *testing.T, q *squad) {
		a, file := q.one("A"), noise(100_000)
		keys := map[bundle.PurgeKey]bool{}
		var rows []*history.Record
		for _, d := range q.who("BBCD") {
			r := q.sendShared(d.user, file)
			rows = append(rows, r)
			keys[r.File.Blob.Key] = true
		}
		if len(keys) != len(rows) {
			t.Errorf("got %d purge keys, want %d", len(keys), len(rows))
		}
		q.wantBlobs("A", 1)
		must(a.session().Recall(t.Context(), rows[3].Msg))
		for range 2 {
			q.among("AB")
			q.rest(time.Minute)
		}
		a.wantState(rows[0].Msg, chat.StateDelivered)
		a.wantState(rows[1].Msg, chat.StateDelivered)
		if got := a.message(rows[2].Msg).Delivered; got != 0 {
			t.Errorf("C is away, and got %d receipts, want 0", got)
		}
		q.settle()
		q.settle()
		wantFile(t, q.one("C"), file, false)
		a.wantState(rows[2].Msg, chat.StateDelivered)
		q.wantBlobs("D", 0)

		q.later(2 * a.session().Cfg.MaxTTL)
		q.wantBlobs("ABC", 0)
		if q.sendShared(q.one("B").user, file).File.Root == rows[0].File.Root {
			t.Error("after the messages expired: got the same blob, want a new key")
		}
	})
}

func TestAnEarlierReleaseGetsItsOwnBlob(t *testing.T) {
	inNetwork(t, 3, func(t *testing.T, q *squad) {
		file, late := noise(100_000), q.user("D") // D's release is unknown when the file is sent
		q.one("C").lack(content.KindPurgeSalt)
		shared := q.sendShared(q.one("B").user, file).File.Root
		rows := []*history.Record{q.sendShared(q.one("C").user, file), q.sendShared(late, file)}
		q.change(func() { late.lacks = q.one("C").user.lacks })
		q.join(late)
		for range 3 {
			q.settle()
			q.hearRoster()
		}
		for i, d := range q.who("CD") {
			wantFile(t, d, file, false)
			f := must(content.ParseFile(must(d.session().parts.Hist.Get(d.files()[0].ID)).File.Body))
			if f.Shared() || f.Seal.Blob.Root == shared {
				t.Errorf("%s got a shared blob, want its own", d.user.name)
			}
			q.one("A").wantState(rows[i].Msg, chat.StateDelivered)
		}
	})
}

func (q *squad) putEntry(by, body string) {
	q.rest(time.Second)
	must(q.one(by).talk().Items().Put(q.t.Context(), chat.ItemDraft{To: q.in, Space: "drawer/room", Key: "k", Body: []byte(body)}))
}

func (q *squad) attach(by string, source chat.MessageID) {
	q.putEntry(by, "entry")
	d := chat.FileDraft{To: q.in, Name: "map", ContentID: "x"}
	q.ok(q.one(by).session().Attach(q.t.Context(), d, "drawer/room", "k", source, strings.NewReader("contours")))
}

// wantAttached lets some members meet, and checks the attachment of each.
func (q *squad) wantAttached(at, want string) {
	q.t.Helper()
	for range 3 {
		q.among(at)
		q.rest(time.Minute)
	}
	for _, d := range q.who(at) {
		var got bytes.Buffer
		for id := range must(d.session().Attachments(q.in)) {
			got.Write(readAll(q.t.(*testing.T), d.session(), id))
		}
		if got.String() != want {
			q.t.Errorf("%s has the attachment %q, want %q", d.user.name, &got, want)
		}
	}
}

func TestAnAttachmentFollowsItsItem(t *testing.T) {
	for name, story := range map[string]func(q *squad){
		"a newcomer gets it from the item's last writer": func(q *squad) {
			q.do("A", q.add("D"))
			q.putEntry("C", "edited")
			q.wantAttached("ACD", "contours")
			q.wantDrawer("ACD", "")
		},
		"another member withdraws it, and it is added again": func(q *squad) {
			q.putEntry("C", "")
			q.wantAttached("ABC", "")
			q.wantBlobs("ABC", 0)
			q.attach("A", chat.MessageID{})
			q.wantAttached("ABC", "contours")
		},
		"a later edit wins over a withdrawal in another partition": func(q *squad) {
			q.putEntry("B", "")
			q.wantAttached("AB", "")
			q.putEntry("C", "edited")
			q.wantAttached("ABC", "contours")
		},
		"the item expires": func(q *squad) {
			q.later(q.one("A").session().Cfg.MaxTTL + time.Hour)
			q.wantAttached("ABC", "")
			q.wantBlobs("ABC", 0)
		},
		"a retention rule ends both": func(q *squad) {
			q.ok(q.one("A").drawers().Keep(q.t.Context(), q.in, 1))
			q.settle()
			q.later(25 * time.Hour)
			q.wantAttached("ABC", "")
			if got := must(q.one("C").talk().Items().List(q.t.Context(), "drawer/room", "k")); len(got) != 1 || !got[0].Deleted {
				q.t.Errorf("got %+v, want a deleted item", got)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			inNetwork(t, 4, func(t *testing.T, q *squad) {
				q.create(false, "BC")
				q.settle()
				q.attach("B", chat.MessageID{}) // B is no moderator
				q.attach("B", chat.MessageID{})
				q.wantAttached("ABC", "contours")
				q.wantBlobs("ABC", 1)
				if got := q.one("C").files(); len(got) != 1 || !got[0].File.Filed {
					t.Errorf("the chat has %+v, want one filed file", got)
				}
				story(q)
			})
		})
	}
}

func TestAttachingAFileOfTheChatSendsNoCopyAndRecallsNothing(t *testing.T) {
	inNetwork(t, 2, func(t *testing.T, q *squad) {
		q.create(true, "B")
		q.attach("A", q.one("A").sendMap(chat.FileDraft{To: q.in}, []byte("contours")).ID)
		q.wantAttached("AB", "contours")
		q.wantBlobs("AB", 1)
		q.putEntry("A", "")
		q.wantAttached("AB", "")
		wantFile(t, q.one("B"), []byte("contours"), false)
	})
}
