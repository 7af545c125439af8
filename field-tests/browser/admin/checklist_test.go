package admin

import (
	"regexp"
	"testing"

	"outrider/field-tests/browser/rig"
)

func TestRoomsWithoutAShell(t *testing.T) {
	alice, bob := rig.Two(t)
	d := enter(alice, phone)

	alice.Run("room", "create", "convoy", "bob")
	bob.Until("convoy", "room", "list")
	request := regexp.MustCompile(`outrider://\S+`).FindString(bob.Run("room", "petition", "convoy", "bob"))
	d.press("#room-owner")
	d.fill("#petition-link", request)
	d.press("#petition-submit")
	d.Shows("dialog", "bob becomes the owner of the room that was created as convoy")
	d.Judge("petition")
	d.press("#petition-sign-submit")
	bob.Run("room", "accept", d.text("#petition-answer"))
	d.closeSheet()

	// A network that was made in a shell has no chat with everybody yet.
	d.open("start", "#start-room")
	d.press("#start-room")
	d.finish("room")
	d.Lacks("#start-room", "")
	bob.Until("All hands", "room", "list")
}
