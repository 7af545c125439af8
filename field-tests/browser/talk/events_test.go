package talk

import (
	"strings"
	"testing"

	"outrider/field-tests/browser/rig"
)

func TestEventsOfRoomsFetchNoList(t *testing.T) {
	t.Parallel()
	alice, bob := rig.Two(t)
	p := alice.Phone()
	lists := func() (n int) {
		for _, r := range p.Requests() {
			if strings.HasSuffix(r.URL, "/v1/conversations") {
				n++
			}
		}
		return n
	}
	alice.Poll("the list at the login, and when the events begin", func() (bool, error) { return lists() >= 2, nil })
	bob.Run("send", "alice", "hello")
	p.Shows("#chat-list", "hello")
	p.Must(p.WaitStored())
	before := lists()

	bob.Run("group", "create", "Convoy", "alice")
	p.Shows("#chat-list > :first-child", "Convoy")
	bob.Run("group", "set", "Convoy", "--title", "Column")
	p.Shows("#chat-list", "Column")
	alice.Run("room", "create", "Net", "bob")
	p.Shows("#chat-list > :first-child", "Net")
	bob.Run("send", "group:Column", "move")
	p.Shows("#chat-list", "bob: move")
	if n := lists() - before; n > 0 {
		t.Errorf("the list was fetched %d times", n)
	}
}
