package users

import (
	"bytes"
	"context"
	"io"
	"testing"
	"time"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
)

func (d *device) lack(kind envelope.Type) {
	d.node.w.change(func() { d.user.lacks = identity.KindsOf(uint64(kind)) })
}

// wantSuite checks the cipher and the content of a row's file.
func (d *device) wantSuite(t *testing.T, id chat.MessageID, want identity.Suite, file []byte) {
	t.Helper()
	if got := must(content.ParseFile(must(d.session().parts.Hist.Get(id)).File.Body)).Seal.Suite; got != want {
		t.Errorf("%s has suite %d, want %d", d.user.name, got, want)
	}
	if !bytes.Equal(readAll(t, d.session(), id), file) {
		t.Errorf("%s has another file", d.user.name)
	}
}

func TestFileSuiteFitsBothEnds(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		file := noise(1 << 20)
		for _, c := range []struct {
			sender, reader envelope.Type // what they lack
			want           identity.Suite
		}{
			{0, 0, identity.AESGCM},
			{content.KindFastAES, content.KindChaCha, identity.AESGCM},
			{content.KindFastAES, 0, identity.ChaCha20Poly1305},
			{0, content.KindFastAES, identity.ChaCha20Poly1305},
		} {
			p.da.lack(c.sender)
			p.db.lack(c.reader)
			p.da.sendMap(chat.FileDraft{To: with(p.bob.id), Whole: true}, file)
			p.settle()
			p.db.wantSuite(t, p.db.files()[0].ID, c.want, file)
		}
		p.da.lack(content.KindChaCha)
		must(p.db.talk().Find().Forward(t.Context(), p.db.files()[0].ID, with(p.alice.id), 0, ""))
		p.settle()
		p.da.wantSuite(t, p.da.files()[0].ID, identity.AESGCM, file)
	})
}

func TestArchiveGetsFilesInAES(t *testing.T) {
	archived(t, func(t *testing.T, p *pair, dk *device) {
		file := noise(1 << 20)
		p.da.lack(content.KindFastAES)
		before := p.da.sendMap(chat.FileDraft{To: with(p.bob.id)}, file)
		p.settle()
		p.nameEverywhere(dk.user)
		m := p.da.sendMap(chat.FileDraft{To: with(p.bob.id)}, file)
		p.settle()
		p.settle()
		dk.wantSuite(t, dk.queue(t)[0].ID, identity.AESGCM, file)

		rows := p.da.session().parts.Hist
		if p.db.session().parts.Changes.Admit(must(rows.Get(before.ID)), must(rows.Get(m.ID)).Sealed.Epoch) == nil {
			t.Error("a reader takes a file that the archive may be unable to open")
		}
	})
}

func TestFileIsConvertedForALaterDevice(t *testing.T) {
	for name, leaves := range map[string]int{"another reader has it": 0, "another reader has a part": 10} {
		t.Run(name, func(t *testing.T) {
			group(t, 3, "BC", func(t *testing.T, q *squad) {
				file, a, c := noise(1<<20), q.one("A"), q.one("C")
				a.lack(content.KindFastAES)
				m := a.sendMap(chat.FileDraft{To: q.in, TTL: 10 * time.Minute}, file)
				a.wantSuite(t, m.ID, identity.ChaCha20Poly1305, file)
				first := a.node.blobs[must(a.session().parts.Hist.Get(m.ID)).File.Root]
				a.node.change(func() { first.limit = leaves })
				q.among("AB")

				c.node.down()
				c.lack(content.KindChaCha)
				q.change(func() { c.dead = true })
				later := q.device(c.user, q.world.node("spare"))
				later.node.up()
				later.unlock()
				q.nodes = []*node{a.node, q.one("B").node, later.node}
				q.rest(time.Second)
				a.node.rosterChanged()
				q.rest(10 * time.Second)
				q.settle()
				q.settle()

				later.wantSuite(t, later.files()[0].ID, identity.AESGCM, file)
				for _, d := range q.who("AB") {
					if wantFile(t, d, file, false); len(d.files()) != 1 {
						t.Errorf("%s has the file %d times", d.user.name, len(d.files()))
					}
				}
				q.rest(time.Minute)
				q.settle()
				a.wantState(m.ID, chat.StateDelivered)
				q.rest(12 * time.Minute)
				q.wantBlobs("AB", 0)
			})
		})
	}
}

func TestCheckOfTheOriginalDoesNotConfirmItsConversion(t *testing.T) {
	group(t, 3, "BC", func(t *testing.T, q *squad) {
		file, a, b, c := noise(1<<20), q.one("A"), q.one("B"), q.one("C")
		q.rest(time.Second)
		parts, resume := &b.session().parts, make(chan struct{})
		checked := parts.Files.Checked
		parts.Changes.Locked(func() {
			parts.Files.Checked = func(ctx context.Context, id chat.MessageID, fault error) {
				select {
				case <-resume:
				case <-ctx.Done():
				}
				checked(ctx, id, fault)
			}
		})
		a.lack(content.KindFastAES)
		m := a.sendMap(chat.FileDraft{To: q.in}, file)
		q.among("AB")

		c.node.down()
		c.lack(content.KindChaCha)
		q.change(func() { c.dead = true })
		later := q.device(c.user, q.world.node("spare"))
		later.node.up()
		later.unlock()
		q.nodes = []*node{a.node, later.node}
		q.rest(time.Second)
		a.node.rosterChanged()
		q.rest(10 * time.Second)
		q.settle()
		q.settle()
		a.wantSuite(t, m.ID, identity.AESGCM, file)

		q.nodes = append(q.nodes, b.node)
		root := must(a.session().parts.Hist.Get(m.ID)).File.Root
		a.node.change(func() { a.node.blobs[root].limit = 10 })
		q.among("AB")
		close(resume)
		q.rest(time.Second)
		id := b.files()[0].ID
		if f := must(parts.Hist.Get(id)).File; f.Root != root || f.Done {
			t.Fatalf("after ten leaves: converted %v, confirmed %v", f.Root == root, f.Done)
		}
		a.node.change(func() { a.node.blobs[root].limit = 0 })
		q.among("AB")
		b.wantSuite(t, id, identity.AESGCM, file)
	})
}

func TestSavedFileIsConvertedForWhoJoins(t *testing.T) {
	inNetwork(t, 3, func(t *testing.T, q *squad) {
		file, a := noise(1<<20), q.one("A")
		a.lack(content.KindFastAES)
		q.one("C").lack(content.KindChaCha)
		q.create(true, "B")
		q.settle()
		e := q.put("A", "", "map", string(file))
		q.settle()
		want := func(at string, suite identity.Suite) {
			t.Helper()
			for _, d := range q.who(at) {
				_, r, err := d.drawers().Open(t.Context(), q.in, e.ID)
				q.ok(err)
				got := must(content.ParseFile(must(d.session().parts.Items.Saved(q.in))[0].File.Body)).Seal.Suite
				if !bytes.Equal(must(io.ReadAll(r)), file) || got != suite {
					t.Errorf("%s has another file, or suite %d", d.user.name, got)
				}
			}
		}
		want("AB", identity.ChaCha20Poly1305)
		limit := func(leaves int) {
			a.node.change(func() {
				for _, b := range a.node.blobs {
					b.limit = leaves
				}
			})
			q.settle()
		}
		q.do("A", q.add("C"))
		q.rest(time.Minute)
		limit(10)
		want("AB", identity.AESGCM) // B can read its copy meanwhile
		limit(0)
		want("ABC", identity.AESGCM)
		q.ok(a.drawers().Remove(t.Context(), q.in, e.ID))
		q.settle()
		q.wantBlobs("ABC", 0)
	})
}

func TestHistoryIsCopiedInAESOnRequest(t *testing.T) {
	inSquad(t, 2, func(t *testing.T, q *squad) {
		a, b, ctx, file := q.one("A"), q.one("B"), t.Context(), noise(1<<20)
		a.lack(content.KindFastAES)
		a.sendMap(chat.FileDraft{To: with(b.user.id)}, file)
		q.settle()
		q.settle()
		second, e := q.another(b.user), NewExport(b.session())
		im := Import{
			Session: second.session(),
			Next:    func() ([]byte, error) { return e.NextInAES(ctx) },
			Chunk:   func(n int) ([]byte, error) { return e.Chunk(ctx, n) },
		}
		for !must(im.Take(ctx)) {
		}
		q.settle()
		b.wantSuite(t, b.files()[0].ID, identity.ChaCha20Poly1305, file)
		second.wantSuite(t, second.files()[0].ID, identity.AESGCM, file)
		if n := len(b.node.blobs); n != 1 {
			t.Errorf("the old device keeps %d blobs", n)
		}
	})
}
