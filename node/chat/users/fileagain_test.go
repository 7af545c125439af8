package users

import (
	"bytes"
	"testing"
	"time"

	"outrider/mesh/bundle"
	"outrider/node/chat/internal/chat"
)

// A restored sender announces an unconfirmed file again and waits for the purge of the new
// bundle. A courier may bring the old one afterwards.
func TestFileIsConfirmedWhenItsOldAnnouncementComesLast(t *testing.T) {
	today(t, func(t *testing.T, p *pair) {
		p.da.text(p.bob, "hello")
		p.settle()
		content := noise(1 << 20)
		m := sendFile(t, p.da, p.bob, "map.png", content)
		f := p.a.blobs[p.root(t, p.da, m.ID)]
		var old bundle.Bundle
		p.a.change(func() {
			f.limit = 10
			for _, h := range p.a.held {
				if h.b.Header.Kind == bundle.KindBlob {
					old = h.b
				}
			}
		})
		p.a.putBack(p.a.copyFolder(), true)
		p.rest(time.Minute)
		p.a.change(func() { delete(p.a.purges, old.ID()) }) // its withdrawal takes a slower way
		p.settle()
		p.b.change(func() {
			if !p.b.accept(old, 0, true) {
				t.Error("the reader knows the old announcement already")
			}
		})
		p.settle()
		p.a.change(func() { f.limit = 0 })
		p.settle()
		if got := p.db.files(); len(got) != 1 || !bytes.Equal(readAll(t, p.db.session(), got[0].ID), content) {
			t.Errorf("the reader has %d files, or another content", len(got))
		}
		p.da.wantState(m.ID, chat.StateDelivered)
	})
}
