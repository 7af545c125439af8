package users

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"outrider/field-tests/wait"
	"outrider/node/chat/internal/chat"
)

func TestMain(m *testing.M) {
	packOnce()
	goleak.VerifyTestMain(m)
}

// packOnce sends a long text in real time. What packs and unpacks texts is made at its
// first use and has channels, which only the bubble that made them could use.
func packOnce() {
	p := &pair{world: newWorld(new(testing.T))}
	defer p.close()
	n, bob := p.world.node("alpha"), p.user("Bob")
	from, to := p.device(p.user("Alice"), n), p.device(bob, n)
	n.up()
	reader := to.unlock()
	ctx := context.Background()
	must(from.unlock().Send(ctx, chat.Draft{To: with(bob.id), Text: strings.Repeat("packed ", 100)}))
	err := wait.For(wait.Limit, "the first text", func() (bool, error) {
		n.rosterChanged()
		all, err := reader.Conversations(ctx)
		return len(all) > 0, err
	})
	if err != nil {
		panic(err)
	}
}

func TestTextIsDeliveredAndRead(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		m := p.da.text(p.bob, "Bridge is open.")
		p.da.wantState(m.ID, chat.StateQueued)
		p.settle()
		p.db.wantTexts(p.alice, "Bridge is open.")
		if got := p.da.wantState(m.ID, chat.StateDelivered); got.Delivered != 1 || got.Devices != 1 {
			t.Errorf("delivered %d of %d", got.Delivered, got.Devices)
		}
		got := p.db.with(p.alice)[0]
		if got.From.ID != p.alice.id || got.From.Name != "Alice" || !got.Unread || got.State != chat.StateDelivered || got.Hops != 1 {
			t.Errorf("received %+v", got)
		}
		if _, err := p.db.session().Read(t.Context(), got.ID); err != nil {
			t.Fatal(err)
		}
		p.settle()
		p.da.wantState(m.ID, chat.StateRead)
		p.db.text(p.alice, "Seen.")
		p.settle()
		p.da.wantTexts(p.bob, "Bridge is open.", "Seen.")
		for _, n := range p.nodes {
			if c := n.count(); c != 0 {
				t.Errorf("%s still holds %d bundles", n.name, c)
			}
		}
	})
}

// Whoever logs in before the network has their device's certificate is reachable
// as soon as it has: with the next change of the roster, or within a minute.
func TestPrekeysFollowTheCertificate(t *testing.T) {
	for name, later := range map[string]func(p *pair){
		"the roster changes": func(p *pair) { p.b.rosterChanged() },
		"a minute passes":    func(p *pair) { p.rest(2 * time.Minute) },
	} {
		t.Run(name, func(t *testing.T) {
			scene(t, func(t *testing.T, p *pair) {
				p.b.down()
				p.world.change(func() { delete(p.prekeys, p.db.id) })
				p.b.change(func() { p.b.uncertified = true })
				p.b.up()
				p.db.unlock()
				m := p.da.text(p.bob, "Can you read this?")
				p.settle()
				p.da.wantState(m.ID, chat.StateWaiting)
				p.b.change(func() { p.b.uncertified = false })
				later(p)
				synctest.Wait()
				p.a.rosterChanged()
				p.settle()
				p.da.wantState(m.ID, chat.StateDelivered)
			})
		})
	}
}

// Certificates come in crowds. To look at everybody after each of them would take
// the longer, the more people there are: it takes a twentieth of a processor at most.
func TestManyCertificatesAtOnce(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		const took = 4 * time.Millisecond
		p.b.lookTakes.Store(int64(took))
		begin, before := time.Now(), p.b.looked.Load()
		for range 500 {
			p.b.rosterChanged()
			time.Sleep(time.Millisecond)
		}
		p.settle()
		looks := time.Duration(p.b.looked.Load() - before)
		if span := time.Since(begin); looks == 0 || looks*took > span/10 {
			t.Errorf("%d looks at everybody in %v", looks, span)
		}
	})
}
