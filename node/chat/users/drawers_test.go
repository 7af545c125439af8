package users

import (
	"bytes"
	"errors"
	"io"
	"path"
	"strings"
	"testing"
	"time"

	"outrider/node/chat/internal/chat"
)

func (d *device) drawers() chat.Drawers { return d.talk().(chat.Keeper).Drawers() }

func (q *squad) put(by, folder, name, data string) chat.Entry {
	time.Sleep(time.Millisecond) // of the test's own clock
	return must(q.one(by).drawers().Put(q.t.Context(), chat.FileDraft{To: q.in, Name: name}, folder, strings.NewReader(data)))
}

// wantDrawer opens all that is in the drawer of each.
func (q *squad) wantDrawer(at, want string) {
	q.t.Helper()
	for _, d := range q.who(at) {
		var got []string
		for _, e := range must(d.drawers().List(q.t.Context(), q.in)).Entries {
			_, r, err := d.drawers().Open(q.t.Context(), q.in, e.ID)
			if err != nil {
				q.t.Fatalf("%s opens %s: %v", d.user.name, e.Name, err)
			}
			got = append(got, path.Join(e.Folder, e.Name)+"="+string(must(io.ReadAll(r)))+":"+e.By.Name)
		}
		if strings.Join(got, " ") != want {
			q.t.Errorf("%s has %q, want %q", d.user.name, got, want)
		}
	}
}

func (q *squad) ok(err error) {
	q.t.Helper()
	if err != nil {
		q.t.Fatal(err)
	}
}

// later lets time pass with all nodes off, and what is due then happen.
func (q *squad) later(d time.Duration) {
	q.off(d)
	q.rest(2 * time.Minute)
	q.settle()
}

func (q *squad) wantBlobs(at string, n int) {
	q.t.Helper()
	for _, d := range q.who(at) {
		if got := len(d.session().pins.By); got != n {
			q.t.Errorf("%s keeps %d blobs, want %d", d.user.name, got, n)
		}
	}
}

func TestWhatIsSavedOutlivesItsMessageAndReachesWhoJoinsLater(t *testing.T) {
	inNetwork(t, 4, func(t *testing.T, q *squad) {
		ctx, a, b := t.Context(), q.one("A"), q.one("B")
		q.create(true, "B")
		q.settle()
		must(a.session().SendFile(ctx, chat.FileDraft{To: q.in, Name: "map.pdf", TTL: time.Hour}, strings.NewReader("contours")))
		q.says("A", "ford/north is open")
		q.settle()
		for _, m := range q.messages(b) {
			must(b.drawers().Save(ctx, m.ID, "plans", ""))
			must(b.drawers().Save(ctx, m.ID, "twice", ""))
		}
		q.settle()
		const want = "plans/ford north is open.txt=ford/north is open:B plans/map.pdf=contours:B"
		q.wantDrawer("AB", want)
		q.wantBlobs("AB", 1)
		if files := must(a.session().Files(ctx, chat.MessageID{}, 10)); len(files) != 1 || files[0].State != chat.StateDelivered {
			t.Errorf("the list of files is %+v", files)
		}
		for _, d := range q.all {
			if disk := d.node.dump(); bytes.Contains(disk, []byte("plans")) || bytes.Contains(disk, []byte("map.pdf")) {
				t.Errorf("it lies in the clear at %s", d.user.name)
			}
		}

		q.later(3 * a.session().Cfg.MaxTTL)
		for _, m := range q.messages(a) {
			if m.Text != "" || m.File != nil {
				t.Errorf("a message is still there: %+v", m)
			}
		}
		q.wantDrawer("AB", want)

		q.do("A", q.add("C")) // while B, who saved it, is away
		for range 3 {
			q.rest(time.Minute)
			q.among("AC")
		}
		q.wantDrawer("AC", want)
		q.later(time.Minute)
		q.wantDrawer("ABC", want)
		q.wantDrawer("D", "")
		if sent := q.made(func() { q.rest(2 * time.Hour) }); sent > 0 {
			t.Errorf("a drawer that all have sends %d bytes", sent)
		}
	})
}

func TestDrawersMergeAfterASplit(t *testing.T) {
	inNetwork(t, 5, func(t *testing.T, q *squad) {
		ctx, a, d := t.Context(), q.one("A").drawers(), q.one("D").drawers()
		q.create(true, "BCD")
		q.settle()
		doomed, moved := q.put("A", "old", "doomed", "secret words"), q.put("A", "old", "kept", "1")
		q.settle()

		q.put("A", "maps", "map.pdf", "west")
		q.put("D", "maps", "map.pdf", "east")
		q.ok(d.Remove(ctx, q.in, doomed.ID))
		q.put("D", "old", "late", "2")
		q.ok(a.MoveFolder(ctx, q.in, "old", "new/deep"))
		q.ok(a.MoveFolder(ctx, q.in, "", "empty"))
		q.do("A", q.add("E")) // so A sends again what D has removed
		for range 3 {
			q.rest(time.Minute)
			q.among("ABE")
			q.among("CD")
		}
		q.wantDrawer("ABE", "maps/map.pdf=west:A new/deep/doomed=secret words:A new/deep/kept=1:A")
		q.wantDrawer("CD", "maps/map.pdf=east:D old/kept=1:A old/late=2:D")

		q.settle()
		q.rest(2 * time.Minute)
		q.settle()
		q.wantDrawer("ABCDE", "maps/map (2).pdf=east:D maps/map.pdf=west:A new/deep/kept=1:A old/late=2:D")
		q.wantBlobs("ABCDE", 4)
		if got := strings.Join(must(d.List(ctx, q.in)).Folders, " "); got != "empty maps new new/deep old" {
			t.Errorf("the folders are %s", got)
		}
		if found := must(d.Search(ctx, "DÉEP kep")); len(found) != 1 || found[0].ID != moved.ID {
			t.Errorf("found %+v", found)
		}
		if err := d.MoveFolder(ctx, q.in, "maps", ""); !errors.Is(err, chat.ErrState) {
			t.Errorf("removing a full folder: %v", err)
		}
	})
}

func TestWhoWasAwayForLongerThanAMessageLivesGetsTheDrawer(t *testing.T) {
	inNetwork(t, 2, func(t *testing.T, q *squad) {
		q.create(true, "B")
		q.settle()
		gone := q.put("A", "", "gone", "1")
		q.settle()
		q.ok(q.one("A").drawers().Remove(t.Context(), q.in, gone.ID))
		q.put("A", "", "new", "2")
		q.later(q.one("A").session().Cfg.MaxTTL + 48*time.Hour)
		q.later(time.Minute)
		q.wantDrawer("AB", "new=2:A")
	})
}

func TestADrawerKeepsForAsLongAsItsRuleSays(t *testing.T) {
	inNetwork(t, 2, func(t *testing.T, q *squad) {
		q.create(true, "B")
		q.settle()
		q.put("A", "", "first", "1")
		q.ok(q.one("B").drawers().Keep(t.Context(), q.in, 3))
		q.settle()
		q.later(48 * time.Hour)
		q.put("A", "", "second", "2")
		q.settle()
		q.wantDrawer("AB", "first=1:A second=2:A")
		q.later(25 * time.Hour)
		q.wantDrawer("AB", "second=2:A")
		q.wantBlobs("AB", 1)
	})
}

func TestOnlyModeratorsChangeTheDrawerOfARoom(t *testing.T) {
	inNetwork(t, 2, func(t *testing.T, q *squad) {
		ctx, b := t.Context(), q.one("B")
		q.create(false, "B")
		q.settle()
		e := q.put("A", "", "orders", "1")
		q.settle()
		if err := b.drawers().Remove(ctx, q.in, e.ID); !errors.Is(err, chat.ErrRole) {
			t.Errorf("a member removes: %v", err)
		}
		must(b.tryItem(chat.ItemDraft{To: q.in, Space: "saved/entry", Key: e.ID})) // as a changed program would
		q.settle()
		q.wantDrawer("A", "orders=1:A")
	})
}

func TestAFileThatIsSavedOnItsWayIsDeliveredAndKept(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		m := sendFile(t, p.da, p.bob, "map", noise(100_000))
		must(p.da.drawers().Save(t.Context(), m.ID, "", ""))
		burning := must(p.da.session().Send(t.Context(), chat.Draft{To: with(p.bob.id), Text: "x", Burn: time.Minute}))
		if _, err := p.da.drawers().Save(t.Context(), burning.ID, "", ""); !errors.Is(err, chat.ErrState) {
			t.Errorf("saving what burns: %v", err)
		}
		p.settle()
		p.rest(2 * time.Minute)
		p.settle()
		p.da.wantState(m.ID, chat.StateDelivered)
		if n := p.a.count(); n > 0 {
			t.Errorf("%d bundles are left", n)
		}
		must(p.da.session().Recall(t.Context(), m.ID))
		p.settle()
		in := with(p.alice.id)
		_, r, err := p.db.drawers().Open(t.Context(), in, must(p.db.drawers().List(t.Context(), in)).Entries[0].ID)
		if err != nil || len(must(io.ReadAll(r))) != 100_000 {
			t.Errorf("after its message has gone: %v", err)
		}
	})
}

func TestPoliciesBindADrawer(t *testing.T) {
	inNetwork(t, 2, func(t *testing.T, q *squad) {
		b := q.one("B")
		q.create(true, "B")
		q.settle()
		b.node.rule(b.user, chat.Policy{NoFiles: "recruits"})
		q.put("A", "", "map", "1")
		q.settle()
		q.wantDrawer("B", "")
		if err := b.drawers().Keep(t.Context(), q.in, 1); !errors.Is(err, chat.ErrPolicy) {
			t.Errorf("without files: %v", err)
		}
		b.node.rule(b.user, chat.Policy{NoLocation: "recruits", KeepDays: 2})
		q.rest(time.Minute)
		q.wantDrawer("B", "map=1:A")
		q.later(49 * time.Hour)
		q.wantDrawer("A", "map=1:A")
		q.wantBlobs("B", 0)
	})
}

func TestAPreviewIsThereBeforeItsFile(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		m := must(p.da.session().SendFile(t.Context(), chat.FileDraft{To: with(p.bob.id), Name: "ford.mp4", Preview: "one frame"}, bytes.NewReader(noise(100_000))))
		leaves := p.a.blobs[p.root(t, p.da, m.ID)]
		p.a.change(func() { leaves.limit = 1 })
		p.settle()
		if f := p.db.with(p.alice)[0].File; f.Preview != "one frame" || f.Complete || bytes.Contains(p.b.dump(), []byte("one frame")) {
			t.Errorf("bob has %+v, or has it in the clear", f)
		}
	})
}
