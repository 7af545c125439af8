package users

import (
	"testing"
	"time"

	"outrider/node/chat/internal/chat"
)

// Several rows can have one blob. Wherever the recipient crashes, each of them is verified at the
// next login, whichever of their blob bundles are left.
func TestRowsOfOneBlobSurviveEveryCrash(t *testing.T) {
	for name, c := range map[string]struct {
		send                  func(q *squad)
		messages, attachments int
	}{
		"an attachment and its message": {func(q *squad) { q.attach("A", chat.MessageID{}) }, 1, 1},
		"a message that is then attached": {func(q *squad) {
			q.attach("A", q.one("A").sendMap(chat.FileDraft{To: q.in}, []byte("contours")).ID)
		}, 1, 1},
		"three direct messages": {func(q *squad) {
			for range 3 {
				q.sendShared(q.one("B").user, []byte("contours"))
			}
		}, 3, 0},
	} {
		t.Run(name, func(t *testing.T) {
			for step, crashed := 1, true; crashed && !t.Failed(); step++ {
				inNetwork(t, 3, func(t *testing.T, q *squad) {
					b := q.one("B")
					q.create(false, "BC")
					q.settle()
					b.node.change(func() { b.node.crashAt = b.node.steps + step })
					c.send(q)
					q.settle()
					b.node.change(func() { crashed = b.node.crashed })
					b.node.restart()
					q.settle()
					q.rest(time.Second)
					if got, want := q.completeFiles(b), c.messages+c.attachments; got != want {
						t.Errorf("crash before step %d: got %d complete files, want %d", step, got, want)
					}
				})
			}
		})
	}
}

// completeFiles counts the file messages and attachments that a device can open.
func (q *squad) completeFiles(d *device) (n int) {
	for _, m := range d.files() {
		if m.File.Complete {
			n++
		}
	}
	for _, f := range must(d.session().Attachments(q.in)) {
		if f.Complete {
			n++
		}
	}
	return n
}
