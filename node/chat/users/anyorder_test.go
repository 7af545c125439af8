package users

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"outrider/mesh/bundle"
	"outrider/node/chat/internal/chat"
)

// trickle hands over each bundle and purge alone and in random order, as lossy radios and
// different routes do. The recipient has finished with one before the next arrives.
func (w *world) trickle(random *rand.Rand) {
	w.rest(3 * time.Second)
	var steps []func()
	for _, from := range w.nodes {
		var ids []bundle.ID
		from.change(func() { ids = slices.Concat(bySeq(from.held), bySeq(from.kept), sortedIDs(from.purges)) })
		for _, to := range w.nodes {
			for _, id := range ids {
				if to != from {
					steps = append(steps, func() { giveOnly(from, to, func(other bundle.ID) bool { return other == id }) })
				}
			}
		}
	}
	for _, i := range random.Perm(len(steps)) {
		steps[i]()
		w.rest(2 * time.Millisecond)
	}
}

// settleInAnyOrder is settle with trickle in place of whole meetings.
func (w *world) settleInAnyOrder(random *rand.Rand) {
	for range 4 {
		w.trickle(random)
	}
}

func forEachOrderSeed(t *testing.T, do func(t *testing.T, random *rand.Rand)) {
	seeds := uint64(40)
	if testing.Short() {
		seeds = 8
	}
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { do(t, rand.New(rand.NewPCG(seed, 0))) })
	}
}

// inAnyOrder runs a scene of three users for several seeds.
func inAnyOrder(t *testing.T, do func(t *testing.T, q *squad, deliver func())) {
	forEachOrderSeed(t, func(t *testing.T, random *rand.Rand) {
		inNetwork(t, 3, func(t *testing.T, q *squad) {
			do(t, q, func() { q.settleInAnyOrder(random) })
		})
	})
}

// wantBlobBundlesConsumed checks that no blob bundle still waits for the users of a node.
func (n *node) wantBlobBundlesConsumed() {
	n.w.t.Helper()
	n.change(func() {
		for _, h := range n.held {
			if h.b.Header.Kind == bundle.KindBlob && !h.own && n.watched[h.b.Header.Tag] && !h.consumed {
				n.w.t.Errorf("%s has not consumed a blob bundle", n.name)
			}
		}
	})
}

func TestFilesAreConfirmedInAnyOrder(t *testing.T) {
	file := []byte("contours")
	repeat := func(q *squad, times int) (sent []chat.MessageID) {
		for range times {
			sent = append(sent, q.sendShared(q.one("B").user, file).Msg)
		}
		return sent
	}
	save := func(q *squad) []chat.MessageID {
		m := q.one("A").sendMap(chat.FileDraft{To: with(q.one("B").user.id)}, file)
		must(q.one("A").drawers().Save(q.t.Context(), m.ID, "", ""))
		return []chat.MessageID{m.ID}
	}
	for name, send := range map[string]func(q *squad, deliver func()) []chat.MessageID{
		"sent twice":       func(q *squad, _ func()) []chat.MessageID { return repeat(q, 2) },
		"sent 12 times":    func(q *squad, _ func()) []chat.MessageID { return repeat(q, 12) },
		"saved on its way": func(q *squad, _ func()) []chat.MessageID { return save(q) },
		"saved and archived": func(q *squad, _ func()) []chat.MessageID {
			q.nameEverywhere(q.one("C").user)
			return save(q)
		},
		"sent again and the first recalled": func(q *squad, deliver func()) []chat.MessageID {
			first := repeat(q, 1)[0]
			deliver()
			second := repeat(q, 1)
			must(q.one("A").session().Recall(q.t.Context(), first))
			return second
		},
		"attached in a room and sent to a member": func(q *squad, _ func()) []chat.MessageID {
			q.create(false, "BC")
			q.attach("A", chat.MessageID{})
			return repeat(q, 1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inAnyOrder(t, func(t *testing.T, q *squad, deliver func()) {
				sent := send(q, deliver)
				deliver()
				q.rest(2 * time.Minute)
				deliver()
				for _, id := range sent {
					q.one("A").wantState(id, chat.StateDelivered)
				}
				wantFile(t, q.one("B"), file, false)
				for _, n := range q.nodes {
					n.wantBlobBundlesConsumed()
				}
			})
		})
	}
}

// Bob is at first the sole reader, who confirms a file by purging its bundle. He must not purge
// the bundle that is then made for him and Carol.
func TestFileReachesALateReaderInAnyOrder(t *testing.T) {
	for name, first := range map[string]func(p *company){
		"Bob has nothing": func(*company) {},
		"Bob has the message": func(p *company) {
			blobs := p.a.blobs
			p.a.change(func() { p.a.blobs = nil })
			p.settle()
			p.a.change(func() { p.a.blobs = blobs })
		},
		"Bob has the file":     func(p *company) { give(p.a, p.b) },
		"Bob has confirmed it": func(p *company) { p.settle() },
		"both have restarted": func(p *company) {
			give(p.a, p.b)
			p.rest(time.Second)
			p.a.restart()
			p.b.restart()
		},
		"only Carol's node has carried it": func(p *company) { give(p.a, p.c) },
		"Bob's confirmation is at Carol's node": func(p *company) {
			give(p.a, p.b)
			p.rest(3 * time.Second)
			give(p.b, p.c)
		},
	} {
		t.Run(name, func(t *testing.T) {
			forEachOrderSeed(t, func(t *testing.T, random *rand.Rand) {
				inCompany(t, func(t *testing.T, p *company) {
					p.a.hide(p.carol)
					m := p.da.sendMap(chat.FileDraft{To: three}, fileBytes)
					first(p)
					p.a.show(p.carol)
					p.rest(2 * time.Minute)

					everybody := p.nodes
					p.nodes = []*node{p.a, p.b}
					p.settleInAnyOrder(random)
					p.nodes = everybody
					p.settleInAnyOrder(random)

					wantFile(t, p.db, fileBytes, false)
					wantFile(t, p.dc, fileBytes, false)
					p.da.wantState(m.ID, chat.StateDelivered)
					p.da.wantAtRest()
				})
			})
		})
	}
}

// The archive's queue is in order of arrival. The send times give the author's order.
func TestNotesAreArchivedInAnyOrder(t *testing.T) {
	inAnyOrder(t, func(t *testing.T, q *squad, deliver func()) {
		a, keeper := q.one("A"), q.one("B")
		q.nameEverywhere(keeper.user)
		a.text(a.user, "fuel")
		sendFile(t, a, a.user, "map.png", noise(10))
		deliver()
		got := keeper.queue(t)
		slices.SortFunc(got, func(x, y chat.ArchiveEntry) int { return x.Sent.Compare(y.Sent) })
		if len(got) != 2 || got[0].Text != "fuel" || got[1].File == nil {
			t.Errorf("the archive has %+v", got)
		}
		a.wantAtRest()
	})
}
