package users

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"outrider/field-tests/tier"
	"outrider/node/chat/internal/chat"
)

// A burst crosses the end of an epoch: what was sealed in the new one comes to
// a user of the same node only when its start was opened, after later messages.
// Both write at once.
func TestABurstStandsInOrder(t *testing.T) {
	tier.Sweep(t)
	for _, same := range []bool{true, false} {
		t.Run(fmt.Sprint("on one node ", same), func(t *testing.T) {
			scene(t, func(t *testing.T, p *pair) {
				if same {
					p.db = p.world.device(p.bob, p.a)
					p.b.hosted, p.bob.devices = nil, p.bob.devices[1:]
					p.db.unlock()
				}
				p.settle()
				const n = 1200
				for i := range n {
					p.da.text(p.bob, fmt.Sprint(i))
					if i%10 == 0 {
						p.db.text(p.alice, fmt.Sprint(i/10))
					}
					if i%100 == 0 {
						time.Sleep(time.Millisecond)
					}
				}
				p.settle()
				for _, d := range []*device{p.da, p.db} {
					s, other, sent := d.session(), p.alice, n
					if d == p.da {
						other, sent = p.bob, n/10
					}
					next, before := sent-1, chat.MessageID{}
					for {
						ms, err := s.Messages(t.Context(), s.parts.Hist.ConvOf(with(other.id)), before, chat.MaxPage)
						if err != nil {
							t.Fatal(err)
						}
						if len(ms) == 0 {
							break
						}
						before = ms[0].ID
						for _, m := range slices.Backward(ms) {
							if m.Out {
								continue
							}
							if m.Text != fmt.Sprint(next) {
								t.Fatalf("%s reads %s, want %d", d.user.name, m.Text, next)
							}
							next--
						}
					}
					if next != -1 {
						t.Fatalf("%s lacks %d messages", d.user.name, next+1)
					}
				}
			})
		})
	}
}
