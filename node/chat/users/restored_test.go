package users

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh/envelope/prekey"
	"outrider/node/chat/internal/chat"
)

// today is a scene in a year in which there are restores: fake time begins in
// 2000, and restores are counted from 2020.
func today(t *testing.T, do func(t *testing.T, p *pair)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)))
		p := newPair(t)
		defer p.close()
		do(t, p)
	})
}

// A folderCopy is all that a node's folder holds.
type folderCopy struct {
	store  *fakeStore
	vaults map[*vaultDisk]map[[16]byte][]byte
	held   map[string]*heldBundle
}

// copyFolder copies the folder of a node, as cp or the image of a card does.
func (n *node) copyFolder() folderCopy {
	n.mu.Lock()
	defer n.mu.Unlock()
	c := folderCopy{newFakeStore(), make(map[*vaultDisk]map[[16]byte][]byte), nil}
	for k, v := range n.store.rows {
		v.Data = bytes.Clone(v.Data)
		c.store.rows[k] = v
	}
	for k, v := range n.store.kv {
		c.store.kv[k] = bytes.Clone(v)
	}
	for _, v := range n.vaults {
		c.vaults[v] = maps.Clone(v.disk)
	}
	return c
}

// putBack replaces the folder by a copy and starts the node again, which may
// notice by its folder that it is one.
func (n *node) putBack(c folderCopy, noticed bool) {
	n.w.t.Helper()
	n.down()
	n.mu.Lock()
	n.store = c.store
	for v, was := range c.vaults {
		v.disk = maps.Clone(was)
	}
	clear(n.held)
	clear(n.purges)
	n.mu.Unlock()
	n.up()
	if noticed {
		n.svc.cfg.Restored = time.Now()
	}
	for _, d := range n.hosted {
		d.unlock()
	}
}

func (d *device) has(u *user, text string) bool { return slices.Contains(texts(d.with(u)), text) }

// meetFor lets everybody meet for a few minutes, and hear of new prekeys.
func (w *world) meetFor(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); {
		w.settle()
		for _, n := range w.nodes {
			n.rosterChanged()
		}
		w.rest(30 * time.Second)
	}
}

// What is written on a node whose folder was put back from a copy, by hand and
// unnoticed, arrives, and is not called delivered before it has.
func TestMessageAfterARestoredFolder(t *testing.T) {
	for _, devices := range []int{1, 2} {
		t.Run(fmt.Sprint(devices, " devices read"), func(t *testing.T) {
			today(t, func(t *testing.T, p *pair) {
				if devices == 2 {
					n := p.world.node("charlie")
					d := p.world.device(p.bob, n)
					n.up()
					d.unlock()
					p.settle()
				}
				p.da.text(p.bob, "zero")
				p.settle()
				was := p.a.copyFolder()
				for i := range 40 { // more than a block of indexes
					p.da.text(p.bob, fmt.Sprint("day two ", i))
				}
				p.settle()
				p.b.restart() // forgets the keys of the last 256 messages
				p.settle()
				p.a.putBack(was, false)
				p.settle()
				m := p.da.text(p.bob, "after the restore")
				p.meetFor(5 * time.Minute)
				got := p.da.message(m.ID)
				if !p.db.has(p.alice, "after the restore") {
					t.Errorf("it never arrived; its sender is told %q %q", got.State, got.Reason.Text)
				} else if got.State != chat.StateDelivered {
					t.Errorf("it arrived, and its sender is told %q %q", got.State, got.Reason.Text)
				}
			})
		})
	}
}

// Both ends are restored before they meet. The first one's request is encrypted
// to a prekey that the second has lost with its restore, so it has to ask again.
func TestBothEndsAreRestored(t *testing.T) {
	withAndWithoutRepair(t, func(t *testing.T, p *pair) {
		p.da.text(p.bob, "before")
		p.settle()
		ofAlice := p.a.copyFolder()
		p.db.text(p.alice, "since")
		p.settle()
		ofBob := p.b.copyFolder()
		p.a.down()
		p.b.down()
		p.rest(2*prekey.Life + 24*time.Hour) // no prekey of the copies is current any more
		p.b.up()
		p.db.unlock()
		p.a.up()
		p.meetFor(time.Minute)

		p.a.putBack(ofAlice, true)
		p.rest(time.Minute)
		p.b.putBack(ofBob, true)
		p.meetFor(5 * time.Minute)
		if got := texts(p.da.with(p.bob)); len(got) != 2 || !slices.Contains(got, "since") {
			t.Errorf("alice has %q", got)
		}
	})
}

// A node whose folder was put back gets again what it had received since, and
// what was written since, also from people whom it has never heard of. What was
// recalled since is gone.
func TestRestoredNodeGetsItsMail(t *testing.T) {
	withAndWithoutRepair(t, func(t *testing.T, p *pair) {
		carol := p.world.user("Carol")
		p.change(func() { carol.lacks = p.bob.lacks })
		n := p.world.node("charlie")
		dc := p.world.device(carol, n)
		n.up()
		dc.unlock()
		p.settle()
		burn := func(text string) chat.Message {
			m, err := p.db.session().Send(t.Context(), chat.Draft{To: with(p.alice.id), Text: text, Burn: time.Minute})
			if err != nil {
				t.Fatal(err)
			}
			return m
		}
		mine := p.da.text(p.bob, "mine")
		p.rest(time.Second) // of two in one moment either may stand first
		burn("burns since")
		unread := burn("burns later")
		kept := p.db.text(p.alice, "before")
		taken := p.db.text(p.alice, "taken back later")
		p.settle()
		was := p.a.copyFolder()

		if _, err := p.db.session().Recall(t.Context(), taken.ID); err != nil {
			t.Fatal(err)
		}
		for _, m := range p.da.with(p.bob) {
			if m.Text == "burns since" {
				if _, err := p.da.session().Read(t.Context(), m.ID); err != nil {
					t.Fatal(err)
				}
			}
		}
		p.meetFor(3 * time.Minute)
		since := p.db.text(p.alice, "since")
		first := dc.text(p.alice, "we have not met")
		p.settle()
		for _, m := range []struct {
			d  *device
			id chat.MessageID
		}{{p.db, kept.ID}, {p.db, since.ID}, {dc, first.ID}} {
			m.d.wantState(m.id, chat.StateDelivered)
		}
		p.a.down()
		p.rest(time.Hour)
		late := dc.text(p.alice, "while the board was gone")
		p.settle()
		p.a.up()
		p.a.putBack(was, true)
		for _, text := range texts(p.da.with(p.bob)) {
			if text == "burns since" || text == "burns later" {
				t.Errorf("%q is shown before its sender said whether it was read", text)
			}
		}
		p.meetFor(10 * time.Minute)
		p.db.wantState(unread.ID, chat.StateDelivered)

		if got, want := texts(p.da.with(p.bob)), []string{"mine", "", "burns later", "before", "", "since"}; !slices.Equal(got, want) {
			t.Errorf("with Bob: %q, want %q", got, want)
		}
		p.da.wantTexts(carol, "we have not met", "while the board was gone")
		p.da.wantState(mine.ID, chat.StateDelivered)
		p.db.wantState(since.ID, chat.StateDelivered)
		dc.wantState(first.ID, chat.StateDelivered)
		dc.wantState(late.ID, chat.StateDelivered)
		p.db.text(p.alice, "and on")
		p.da.text(carol, "hello")
		p.meetFor(time.Minute)
		if !p.da.has(p.bob, "and on") || !dc.has(p.alice, "hello") {
			t.Error("later mail does not arrive")
		}
	})
}

// secondBoard makes a board from a copy of a device's node, beside the first.
func (w *world) secondBoard(d *device, c folderCopy) *device {
	w.t.Helper()
	n := w.node("second board")
	n.id, n.store = d.node.id, c.store
	for id, v := range d.node.vaults {
		n.vaults[id] = &vaultDisk{disk: c.vaults[v], staged: make(map[[16]byte][]byte)}
	}
	second := *d
	second.node = n
	n.hosted = []*device{&second}
	n.up()
	n.svc.cfg.Restored = time.Now()
	second.unlock()
	return &second
}

// The board that was thought lost turns up. It retires, its user is told, and
// what it had opened meanwhile comes to the other board.
func TestOldBoardTurnsUp(t *testing.T) {
	withAndWithoutRepair(t, func(t *testing.T, p *pair) {
		p.db.text(p.alice, "before")
		p.settle()
		was := p.a.copyFolder()
		p.da.text(p.bob, "from the old board")
		p.settle()
		p.rest(10 * time.Minute)
		p.a.hide(p.alice) // it hears nothing of the new board
		second := p.world.secondBoard(p.da, was)
		p.rest(3 * time.Minute)
		// Only the old board is in reach of Bob.
		there := p.world.nodes[2:]
		p.world.nodes = p.world.nodes[:2]
		m := p.db.text(p.alice, "to the old board")
		p.meetFor(2 * time.Minute)
		p.db.wantState(m.ID, chat.StateDelivered)
		p.world.nodes = append(p.world.nodes, there...)
		p.a.show(p.alice)
		p.meetFor(15 * time.Minute)

		if !second.has(p.bob, "to the old board") {
			t.Errorf("the new board has %q", texts(second.with(p.bob)))
		}
		if !p.da.has(p.bob, "to the old board") {
			t.Error("the old board lost what it had")
		}
		var replaced *chat.ReplacedError
		if _, err := p.da.session().Send(t.Context(), chat.Draft{To: with(p.bob.id), Text: "x"}); !errors.As(err, &replaced) {
			t.Errorf("the old board writes on: %v", err)
		}
		second.text(p.bob, "from the new board")
		last := p.db.text(p.alice, "to the new board")
		p.meetFor(2 * time.Minute)
		if !p.db.has(p.alice, "from the new board") || !second.has(p.bob, "to the new board") {
			t.Errorf("new mail: %q and %q", texts(p.db.with(p.alice)), texts(second.with(p.bob)))
		}
		p.db.wantState(last.ID, chat.StateDelivered)
		if second.session().parts.Board.Back.Old == 0 {
			t.Error("the new board does not know that the old one turned up")
		}
	})
}

// A message is read once, also when its sender gives it to a device that was put back
// from a copy after the reader's row of it has ended: the sender's board does not
// know for how long it was off, and nothing vouched for its clock.
func TestEndedMessageIsNotReadAgain(t *testing.T) {
	today(t, func(t *testing.T, p *pair) {
		const life, off = 85 * time.Minute, 2 * time.Hour
		p.da.text(p.bob, "hello")
		p.settle()
		p.b.putBack(p.b.copyFolder(), true) // asks for what it does not have
		p.rest(time.Minute)
		p.a.change(func() { p.a.untrusted = true })
		if _, err := p.da.session().Send(t.Context(), chat.Draft{To: with(p.bob.id), Text: "once", TTL: life}); err != nil {
			t.Fatal(err)
		}
		p.rest(time.Minute)
		give(p.a, p.b) // and the question does not arrive yet
		p.rest(time.Minute)
		p.db.wantTexts(p.alice, "hello", "once")
		if _, err := p.db.session().Read(t.Context(), p.db.with(p.alice)[1].ID); err != nil {
			t.Fatal(err)
		}
		p.a.down()
		p.rest(off)
		p.a.change(func() { p.a.uncounted = off })
		p.a.up()
		p.da.unlock()
		p.db.wantTexts(p.alice, "hello")
		p.meetFor(5 * time.Minute)
		p.da.wantTexts(p.bob, "hello", "once")
		p.db.wantTexts(p.alice, "hello")
	})
}

// What is sealed again for a device that was put back from a copy is not there twice
// on the sender's other devices.
func TestGivenAgainIsThereOnceOnOwnDevices(t *testing.T) {
	today(t, func(t *testing.T, p *pair) {
		n := p.world.node("charlie")
		other := p.world.device(p.alice, n)
		n.up()
		other.unlock()
		p.meetFor(time.Minute)
		p.da.text(p.bob, "before")
		p.settle()
		was := p.b.copyFolder()
		p.da.text(p.bob, "since")
		p.settle()
		other.wantTexts(p.bob, "before", "since")
		p.b.putBack(was, true)
		p.meetFor(10 * time.Minute)
		p.db.wantTexts(p.alice, "before", "since")
		p.da.wantTexts(p.bob, "before", "since")
		other.wantTexts(p.bob, "before", "since")
	})
}
