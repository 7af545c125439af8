package users

import (
	"testing"

	"outrider/mesh/bundle"
	"outrider/node/chat/internal/chat"
)

func (q *squad) wantBlobBundles(at string, want int) {
	q.t.Helper()
	for _, d := range q.who(at) {
		got := 0
		d.node.mu.Lock()
		for _, h := range d.node.held {
			if h.b.Header.Kind == bundle.KindBlob {
				got++
			}
		}
		d.node.mu.Unlock()
		if got != want {
			q.t.Errorf("the node of %s offers %d blob bundles, want %d", d.user.name, got, want)
		}
	}
}

func TestAWithdrawalStopsATransferWhileItsAuthorIsLocked(t *testing.T) {
	inNetwork(t, 4, func(t *testing.T, q *squad) {
		author := q.one("B")
		q.create(false, "BCD")
		q.settle()
		q.attach("B", chat.MessageID{})
		q.wantAttached("ABC", "contours")
		q.wantBlobBundles("ABC", 2) // D is away, and lacks the attachment and its message
		author.node.svc.Lock(author.user.id)
		q.putEntry("C", "")
		q.among("ABC")
		q.wantBlobBundles("ABC", 0)
		q.wantAttached("ACD", "")
		q.wantBlobBundles("D", 0)

		author.unlock()
		q.wantAttached("ABCD", "")
		q.wantBlobs("ABCD", 0)
		q.attach("B", chat.MessageID{})
		q.wantAttached("ABCD", "contours")
	})
}
