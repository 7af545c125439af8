package users

import (
	"bytes"
	"errors"
	"slices"
	"testing"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/envelope/content"
	"outrider/node/chat/internal/chat"
)

func (a agent) Obstacle(blob.Root) chat.Obstacle {
	a.n.mu.Lock()
	defer a.n.mu.Unlock()
	return a.n.obstacle
}

// hold makes a node's agent report what holds a file.
func (n *node) hold(root blob.Root, w content.Wait) {
	n.change(func() {
		n.obstacle.Here = w
		n.tell(chat.BlobProgress{Root: root})
	})
}

// loseLeaf damages a file on a node, and returns what puts the leaf back.
func (n *node) loseLeaf(root blob.Root, i int) (repair func()) {
	var leaf []byte
	n.change(func() {
		leaf = n.blobs[root].leaves[i]
		delete(n.blobs[root].leaves, i)
		n.tell(chat.BlobProgress{Root: root})
	})
	return func() {
		n.change(func() {
			n.blobs[root].leaves[i] = leaf
			n.tell(chat.BlobComplete{Root: root})
		})
	}
}

// viaRelay lets the pair exchange everything, but only through a third node.
func (p *pair) viaRelay(relay *node) {
	for range 4 {
		p.rest(6 * time.Second)
		meet(p.a, relay)
		meet(relay, p.b)
		meet(p.a, relay)
	}
	p.rest(3 * time.Second)
}

// stuckFile sends a file of which only ten leaves leave the sender.
func (p *pair) stuckFile(t *testing.T) (sent, received chat.MessageID, root blob.Root, relay *node) {
	relay = p.world.node("relay").up()
	sent = sendFile(t, p.da, p.bob, "map", noise(1<<20)).ID
	root = p.root(t, p.da, sent)
	p.a.change(func() { p.a.blobs[root].limit = 10 })
	p.viaRelay(relay)
	return sent, p.db.with(p.alice)[0].ID, root, relay
}

func (d *device) wantReason(t *testing.T, id chat.MessageID, want chat.Reason) {
	t.Helper()
	got := d.message(id).Reason
	got.Text, got.Hint = "", ""
	if got != want {
		t.Errorf("reason = %+v, want %+v", got, want)
	}
}

func TestBothEndsKnowWhatHoldsAFile(t *testing.T) {
	for _, c := range []struct {
		code     string
		wait     content.Wait
		atSender bool
		next     string
	}{
		{"file_no_space", content.Wait{Cause: content.WaitDisk, Bytes: 39_200_000}, false, "The file waits for 40 MB of disk space on the node of Bob."},
		{"file_over_limit", content.Wait{Cause: content.WaitQuota, Bytes: 1}, false, "The file waits for 1 MB of space on the node of Bob, whose limit for files is reached."},
		{"file_damaged", content.Wait{Cause: content.WaitDamaged}, false, "Part of the file is damaged on the node of Bob."},
		{"file_stopped", content.Wait{Cause: content.WaitStopped}, false, "The file is paused or cancelled on the node of Bob."},
		{"file_stopped", content.Wait{Cause: content.WaitStopped}, true, "The file is paused or cancelled on the node of Alice."},
	} {
		t.Run(c.code, func(t *testing.T) {
			scene(t, func(t *testing.T, p *pair) {
				sent, received, root, relay := p.stuckFile(t)
				holder, name := p.b, "Bob"
				if c.atSender {
					holder, name = p.a, "Alice"
				}
				holder.hold(root, c.wait)
				p.viaRelay(relay)
				p.a.restart()
				p.b.restart()
				p.rest(5 * time.Second)
				ends := map[*device]chat.MessageID{p.da: sent, p.db: received}
				for d, id := range ends {
					d.wantReason(t, id, chat.Reason{Code: c.code, Name: name, Bytes: c.wait.Bytes})
					if got := must(d.session().Why(t.Context(), id)).Next.String(); got != c.next {
						t.Errorf("next = %q, want %q", got, c.next)
					}
				}
				want := []chat.RemoteShortage{{Sender: p.alice.id, Recipient: "Bob", Bytes: c.wait.Bytes}}[:min(c.wait.Bytes, 1)]
				if got := p.a.svc.RemoteShortages(); !slices.Equal(got, want) {
					t.Errorf("shortages = %+v, want %+v", got, want)
				}

				holder.hold(root, content.Wait{})
				p.viaRelay(relay)
				for d, id := range ends {
					d.wantReason(t, id, chat.Reason{Code: "file_underway"})
				}
				if got := p.a.svc.RemoteShortages(); len(got) > 0 {
					t.Errorf("shortages afterwards = %+v, want none", got)
				}
			})
		})
	}
}

func TestReportsOfAWaitBackOff(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		_, _, root, _ := p.stuckFile(t)
		var submitted []bundle.Bundle
		p.b.change(func() { p.b.submitted = &submitted })
		p.rest(time.Minute)
		if len(submitted) != 0 {
			t.Fatalf("%d bundles for a file that is merely slow, want 0", len(submitted))
		}
		p.b.hold(root, content.Wait{Cause: content.WaitDisk, Bytes: 1e6})
		p.rest(4 * time.Hour)
		if len(submitted) != 3 {
			t.Errorf("%d reports in four hours, want 3: at once, after one hour and after three", len(submitted))
		}
	})
}

func TestFileThatItsSenderHasLostFailsAtBothEnds(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		sent, received, root, relay := p.stuckFile(t)
		p.a.change(func() { p.a.obstacle.Offered = true })
		repair := p.a.loseLeaf(root, 20)
		p.viaRelay(relay)
		p.da.wantReason(t, sent, chat.Reason{Code: "file_damaged", Name: "Alice"})
		p.db.wantReason(t, received, chat.Reason{Code: "file_underway"})

		p.a.change(func() { p.a.obstacle.Offered = false })
		p.viaRelay(relay)
		lost := chat.Reason{Code: "file_lost", Name: "Alice"}
		p.da.wantReason(t, sent, lost)
		p.db.wantReason(t, received, lost)
		if got := must(p.da.session().Failures(t.Context())); len(got) != 1 || got[0].ID != sent {
			t.Errorf("failures = %+v, want the file", got)
		}
		if _, err := p.da.session().Retry(t.Context(), sent); !errors.Is(err, chat.ErrState) {
			t.Errorf("retry = %v, want a refusal", err)
		}
		if _, _, err := p.db.session().FollowFile(t.Context(), received); !errors.Is(err, chat.ErrFileLost) {
			t.Errorf("waiting for the file = %v, want %v", err, chat.ErrFileLost)
		}

		repair()
		p.viaRelay(relay)
		p.da.wantReason(t, sent, chat.Reason{Code: "file_underway"})
		p.db.wantReason(t, received, chat.Reason{Code: "file_underway"})
	})
}

func TestAReportMayOvertakeItsFile(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		_, _, _, relay := p.stuckFile(t) // the two have keys from here on
		var submitted []bundle.Bundle
		p.a.change(func() { p.a.submitted = &submitted })
		sent := sendFile(t, p.da, p.bob, "order", noise(1<<20)).ID
		p.a.loseLeaf(p.root(t, p.da, sent), 20)
		p.rest(time.Minute)
		p.b.change(func() { p.b.accept(submitted[len(submitted)-1], 0, true) })
		p.rest(time.Minute)
		if got := len(p.db.with(p.alice)); got != 1 {
			t.Fatalf("%d messages before the second file's, want 1", got)
		}
		p.viaRelay(relay)
		for _, m := range p.db.with(p.alice) {
			if (m.File.Name == "order") != (m.Reason.Code == "file_lost") {
				t.Errorf("%s has the reason %q", m.File.Name, m.Reason.Code)
			}
		}
	})
}

func TestDeliveredFileIsRepairedThreeTimes(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		data := noise(100_000)
		sent := sendFile(t, p.da, p.bob, "map", data).ID
		p.settle()
		received, root := p.db.with(p.alice)[0].ID, p.root(t, p.da, sent)
		for round := 1; round <= 4; round++ {
			p.b.loseLeaf(root, 2)
			if _, _, err := p.db.session().OpenFile(t.Context(), received); !errors.Is(err, chat.ErrFileDamaged) {
				t.Fatalf("round %d: open = %v, want %v", round, err, chat.ErrFileDamaged)
			}
			p.settle()
			p.settle()
			p.settle()
			p.da.wantState(sent, chat.StateDelivered)
			if round == 4 {
				p.db.wantReason(t, received, chat.Reason{Code: "file_damaged", Name: "Bob"})
			} else if got := readAll(t, p.db.session(), received); !bytes.Equal(got, data) {
				t.Fatalf("round %d: read %d bytes, want the file", round, len(got))
			}
		}
	})
}

func TestDamagedBundleIsMadeAgain(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		sent := p.da.text(p.bob, "bridge is open").ID
		id := must(p.da.session().parts.Hist.Get(sent)).Sealed.ID
		p.a.change(func() {
			delete(p.a.held, id)
			p.a.tell(chat.Damaged{ID: id})
		})
		p.settle()
		p.db.wantTexts(p.alice, "bridge is open")
		p.da.wantState(sent, chat.StateDelivered)
	})
}
