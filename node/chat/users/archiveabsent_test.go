package users

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
	"outrider/node/internal/base/nodekey"
)

// A fakeFeed collects the copies that one node owes to an absent archive.
type fakeFeed struct {
	chat.ArchiveKeeper
	node    *node
	archive *device
	refuses atomic.Bool
	always  atomic.Bool // it also collects while the archive is present

	mu           sync.Mutex
	messages     []bundle.Bundle
	keys         map[bundle.ID][]byte
	descriptions [][]byte
	keyless      []bundle.ID // offered without a key
}

func (f *fakeFeed) RefusesWithoutArchive() bool { return f.refuses.Load() }

func (f *fakeFeed) WasArchiveDevice(_ identity.UserID, d identity.DeviceID) bool {
	return d == f.archive.id
}

func (f *fakeFeed) ArchiveKey(identity.UserID) (identity.PublicKey, bool) {
	return f.archive.user.key.Public(), true
}

func (f *fakeFeed) KeepWithKey(_ context.Context, c chat.ArchiveCopy) error {
	if err := f.node.locked(func() error { return nil }); err != nil {
		return err // the node has crashed
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(c.Absent) == 0 && !f.always.Load() {
		return nil
	}
	if c.Key == nil {
		f.keyless = append(f.keyless, c.Message.ID())
		return nil
	}
	encrypt := func(plain []byte) []byte {
		return must(nodekey.Encrypt(f.archive.user.key.Public().NodeID(), identity.LabelSpareKey.Prefix(), plain))
	}
	f.messages = append(f.messages, c.Message)
	f.keys[c.Message.ID()] = encrypt(c.Key[:])
	if c.Describe != nil {
		f.descriptions = append(f.descriptions, encrypt(must(c.Describe())))
	}
	return nil
}

// deliver gives the archive all copies twice, and checks that it has taken each.
func (f *fakeFeed) deliver(t *testing.T) {
	t.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()
	inbox := f.archive.unlock().archiveInbox
	must(inbox.Describe(f.descriptions))
	for range 2 {
		if err := inbox.OpenWithKeys(t.Context(), bundle.ID{1}, f.messages, f.keys); err != nil {
			t.Fatal(err)
		}
	}
	for id := range f.keys {
		if got := must(inbox.States([]chat.CopyID{chat.CopyID(id[:])}))[0]; got != chat.CopyTaken {
			t.Errorf("state of a copy = %d, want %d", got, chat.CopyTaken)
		}
	}
}

// feed restarts a node with a feed to the archive.
func (n *node) feed(archive *device, users ...*device) *fakeFeed {
	f := &fakeFeed{node: n, archive: archive, keys: map[bundle.ID][]byte{}}
	n.down()
	n.keeper, n.archiveKeys = f, f
	n.up()
	for _, d := range users {
		d.unlock()
	}
	synctest.Wait()
	return f
}

func wantArchivedOnce(t *testing.T, dk *device, text string) chat.ArchiveEntry {
	t.Helper()
	got := slices.DeleteFunc(dk.queue(t), func(e chat.ArchiveEntry) bool { return e.Text != text })
	if len(got) != 1 {
		t.Fatalf("%q has %d entries, want 1", text, len(got))
	}
	return got[0]
}

// TestPretendedAbsenceHidesNothing has a sender who leaves the archive out, and delivers no copy.
func TestPretendedAbsenceHidesNothing(t *testing.T) {
	archived(t, func(t *testing.T, p *pair, dk *device) {
		p.a.feed(dk, p.da)
		atBob := p.b.feed(dk, p.db)
		p.nameEverywhere(dk.user)
		p.a.hide(dk.user)
		p.da.text(p.bob, "off the record")
		p.settle()
		p.db.wantTexts(p.alice, "off the record")
		if got := dk.queue(t); len(got) != 0 {
			t.Fatalf("before Bob's copy the archive has %+v, want nothing", got)
		}
		atBob.deliver(t)
		if got := wantArchivedOnce(t, dk, "off the record"); got.From.ID != p.alice.id || got.To.ID != p.bob.id {
			t.Errorf("archived from %s to %s, want from Alice to Bob", got.From.Name, got.To.Name)
		}
	})
}

// TestEpochOfAnAbsenceHidesNothingLater has a sender who keeps to an epoch whose secret the
// recipient could not forward.
func TestEpochOfAnAbsenceHidesNothingLater(t *testing.T) {
	for name, placeholder := range map[string]bool{"placeholder": true, "device only": false} {
		t.Run(name, func(t *testing.T) {
			archived(t, func(t *testing.T, p *pair, dk *device) {
				p.a.feed(dk, p.da)
				atBob := p.b.feed(dk, p.db)
				p.world.change(func() {
					p.b.keyless = dk.user
					if placeholder {
						p.a.keyless = dk.user
					}
				})
				p.nameEverywhere(dk.user)
				for range 3 { // until one-time keys have replaced the first epoch
					p.da.text(p.bob, "during the absence")
					p.settle()
				}
				p.world.change(func() { p.b.keyless = nil })
				m := p.da.text(p.bob, "afterwards")
				p.settle()
				sealed := must(p.da.session().parts.Hist.Get(m.ID)).Sealed
				atBob.mu.Lock()
				defer atBob.mu.Unlock()
				if atBob.keys[sealed.ID] == nil {
					t.Error("Bob keeps no copy for the archive, want one")
				}
			})
		})
	}
}

func TestMembersWhoDisagreeOnTheAbsenceShareAnEpoch(t *testing.T) {
	archived(t, func(t *testing.T, p *pair, dk *device) {
		p.a.feed(dk, p.da)
		p.b.feed(dk, p.db)
		p.nameEverywhere(dk.user)
		p.a.hide(dk.user)
		exchange := func() (epochs int) {
			p.da.text(p.bob, "ping")
			p.settle()
			p.db.text(p.alice, "pong")
			p.settle()
			ep := p.da.session().parts.Epochs
			return len(ep.Ring.Epochs(ep.SealedAs(with(p.bob.id))))
		}
		exchange()
		want := exchange() // one-time keys have replaced the first epochs by now
		if got := exchange(); got != want {
			t.Errorf("%d epochs after another exchange, want still %d", got, want)
		}
		if got := len(p.da.with(p.bob)); got != 6 {
			t.Errorf("Alice has %d messages, want 6", got)
		}
	})
}

func TestEarlierReaderWaitsForTheArchive(t *testing.T) {
	archived(t, func(t *testing.T, p *pair, dk *device) {
		atAlice := p.a.feed(dk, p.da)
		p.world.change(func() { p.bob.lacks = identity.KindsOf(uint64(content.KindAbsentArchive)) })
		p.nameEverywhere(dk.user)
		p.a.hide(dk.user)
		m := p.da.text(p.bob, "x")
		p.settle()
		p.db.wantTexts(p.alice)
		if got, want := must(p.da.session().Why(t.Context(), m.ID)).Summary.Code, "reader_needs_archive"; got != want {
			t.Errorf("summary = %q, want %q", got, want)
		}
		p.a.show(dk.user)
		p.rest(time.Minute)
		p.settle()
		p.db.wantTexts(p.alice, "x")
		atAlice.deliver(t)
		wantArchivedOnce(t, dk, "x")
	})
}

func TestLargeRoomWithoutTheArchive(t *testing.T) {
	inHut(t, func(t *testing.T, q *squad) {
		c := q.world.node("headquarters")
		dk := q.device(q.user("Keeper"), c)
		c.up()
		dk.unlock()
		feeds := []*fakeFeed{q.a.feed(dk, q.one("A")), q.b.feed(dk, q.who(ten)...)}
		q.world.change(func() { q.a.keyless, q.b.keyless = dk.user, dk.user })
		q.nameEverywhere(dk.user)
		q.says("A", "report")
		q.settle()
		q.reads("CF")
		q.tallied(11)
		q.do("A", q.remove("J"))
		q.says("A", "without J")
		q.settle()
		q.wantTexts("BI", "report", "without J")
		for _, f := range feeds {
			f.deliver(t)
		}
		c.restart()
		for text, want := range map[string]int{"report": 10, "without J": 9} {
			dk.unlock()
			if got := len(wantArchivedOnce(t, dk, text).Audience); got != want {
				t.Errorf("%q is archived with an audience of %d, want %d", text, got, want)
			}
		}
	})
}

func TestTrackerReportsWithoutTheArchive(t *testing.T) {
	archived(t, func(t *testing.T, p *pair, dk *device) {
		feed := p.a.feed(dk, p.da)
		p.nameEverywhere(dk.user)
		p.world.change(func() { p.a.keyless = dk.user })
		send := trackerOf(t, p.da)
		position := func() error { return send(with(p.bob.id), &chat.Location{Lat: 1, Live: true}, 0) }
		if err := position(); err != nil {
			t.Fatal(err)
		}
		feed.refuses.Store(true)
		if err := position(); !errors.Is(err, chat.ErrLocked) {
			t.Errorf("a position under refusal: error %v, want %v", err, chat.ErrLocked)
		}
		if err := send(identity.Conversation{}, nil, 1); err != nil {
			t.Fatal(err)
		}
		wantAlarms(t, p.db, 1)
		feed.deliver(t)
		if got := slices.DeleteFunc(dk.queue(t), func(e chat.ArchiveEntry) bool { return e.Location == nil && e.Item == nil }); len(got) != 2 {
			t.Errorf("archived %+v, want a position and the alarm", got)
		}
	})
}

func TestStartOfALargeEpochKeepsItsSpareKeysInACrash(t *testing.T) {
	inHut(t, func(t *testing.T, q *squad) {
		c := q.world.node("headquarters")
		dk := q.device(q.user("Keeper"), c)
		c.up()
		dk.unlock()
		feed := q.a.feed(dk, q.one("A"))
		q.b.feed(dk, q.who(ten)...)
		q.world.change(func() { q.a.keyless, q.b.keyless = dk.user, dk.user })
		q.nameEverywhere(dk.user)
		q.says("A", "report")
		q.settle()
		for step, cut := 1, true; cut; step++ {
			change := q.remove("J")
			if !strings.HasSuffix(q.members(q.one("A")), "J") {
				change = q.add("J")
			}
			q.a.change(func() { q.a.crashAt = q.a.steps + step })
			_ = q.try("A", change) // it fails in the crash
			q.rest(time.Second)
			q.a.change(func() { cut = q.a.crashed })
			q.a.restart()
			q.rest(time.Second)
		}
		feed.mu.Lock()
		defer feed.mu.Unlock()
		for _, id := range feed.keyless {
			if feed.keys[id] == nil {
				t.Errorf("copy %v has no spare key, want one", id)
			}
		}
	})
}

// onePartner is a federation with one other network.
type onePartner struct {
	chat.Partners
	partner *chat.Partner
}

func (o onePartner) All() []*chat.Partner { return []*chat.Partner{o.partner} }

func (o onePartner) Of(u identity.UserID) *chat.Partner {
	if o.partner.Writes(u) || slices.Contains(o.partner.Readers, u) {
		return o.partner
	}
	return nil
}

func TestASenderLearnsThatAFederatedArchiveIsAbsent(t *testing.T) {
	archived(t, func(t *testing.T, p *pair, dk *device) {
		partner := &chat.Partner{Border: identity.NetworkID{1}, Ours: []identity.UserID{p.alice.id}, Theirs: []identity.UserID{p.bob.id}, Readers: []identity.UserID{dk.user.id}}
		partner.Abroad.Network = identity.NetworkID{2}
		p.a.partners = onePartner{partner: partner}
		p.a.hide(dk.user)
		p.a.feed(dk, p.da)
		m := p.da.text(p.bob, "x")
		p.settle()
		if got, want := must(p.da.session().Why(t.Context(), m.ID)).Summary.Code, "partner_archive_absent"; got != want {
			t.Errorf("summary = %q, want %q", got, want)
		}
	})
}
