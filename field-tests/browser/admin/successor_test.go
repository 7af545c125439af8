package admin

import (
	"testing"

	"outrider/field-tests/browser"
	"outrider/field-tests/browser/rig"
)

func TestRevokingTheArchiveUserOffersASuccessor(t *testing.T) {
	t.Parallel()
	alice, _ := rig.Two(t)
	alice.Admin("policy", "set", "default", "--compliance", "bob")
	d := enter(alice, browser.PageOptions{Width: 360, Height: 740, Mobile: true})
	d.Tap(".row", "bob")
	d.press("#revoke")
	d.Shows(".archive-warning", "bob is the archive user")
	d.Judge("admin-archive-warning")
	d.press(".archive-warning button")
	d.fill("#successor-name", "alice")
	d.press("#successor-submit")
	d.Shows(".archive-warning", "alice is now the archive user")
	has(t, alice.Run("revoke", "user", "alice", "--dry-run"), "alice is the archive user")
}
