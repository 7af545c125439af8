package users

import (
	"testing"
	"time"

	"outrider/mesh/bundle"
	"outrider/node/chat/internal/chat"
)

// giveAllButKeys hands over what a node holds, except the bundles that carry keys.
func giveAllButKeys(from, to *node) {
	wraps := map[bundle.ID]bool{}
	from.change(func() {
		for id, h := range from.held {
			wraps[id] = isWrap(h.b.Header)
		}
	})
	giveOnly(from, to, func(id bundle.ID) bool { return !wraps[id] })
}

// Each new key takes minutes of the channel, and the reader reports it as missing before it can arrive.
func TestKeysOfALargeRoomAreNotReplacedFasterThanTheyCross(t *testing.T) {
	inSquad(t, 10, func(t *testing.T, q *squad) {
		q.create(false, ten)
		q.onChannel(1200)
		q.inContact(9)
		author, reader := q.one("A"), q.one("J")
		q.among("ABCDEFGHI")
		reader.node.drop(isWrap)
		before := q.epochsAt("A")
		for i := range 20 * 6 {
			if i%6 == 0 {
				q.flash("A", "orders")
				q.among("ABCDEFGHI")
			}
			giveAllButKeys(author.node, reader.node)
			give(reader.node, author.node)
			q.rest(10 * time.Second)
		}
		if got := q.epochsAt("A") - before; got < 1 || got > 3 {
			t.Errorf("%d keys were made in 20 minutes, want one to three", got)
		}
	})
}

func TestAQueryThatOvertakesAKeyCausesNoNewKey(t *testing.T) {
	for name, c := range map[string]struct {
		outage     time.Duration // that the query waits for
		keyIsLate  time.Duration // behind the query
		otherKeys  bool          // arrive meanwhile
		wantResent int
	}{
		"after an outage":                 {outage: time.Minute, keyIsLate: 12 * time.Second},
		"behind other keys":               {keyIsLate: 20 * time.Second, otherKeys: true},
		"not on an idle channel":          {keyIsLate: 12 * time.Second, wantResent: 1},
		"not long after an outage":        {outage: time.Minute, keyIsLate: 25 * time.Second, wantResent: 1},
		"not behind keys that never stop": {keyIsLate: 30 * time.Second, otherKeys: true, wantResent: 1},
	} {
		t.Run(name, func(t *testing.T) {
			scene(t, func(t *testing.T, p *pair) {
				for _, n := range p.nodes {
					n.change(func() { n.channel = chat.Channel{RateBps: 64_000, Nodes: 2} })
				}
				m := p.da.text(p.bob, "orders")
				p.rest(20 * time.Second)
				must(p.da.session().Retry(t.Context(), m.ID)) // asks without waiting
				p.rest(2*time.Second + c.outage)
				for range c.keyIsLate / time.Second {
					giveAllButKeys(p.a, p.b)
					p.rest(time.Second)
					if c.otherKeys {
						p.b.keyTime.Add(int64(time.Second))
					}
				}
				p.exchange(time.Minute)
				p.db.wantTexts(p.alice, "orders")
				p.da.wantResent(m.ID, c.wantResent)
			})
		})
	}
}
