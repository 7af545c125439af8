package admin

import (
	"testing"

	"outrider/field-tests/browser/rig"
	"outrider/node/fleet/note/notetest"
)

func TestNodesAndUpdates(t *testing.T) {
	t.Parallel()
	alice, bob := rig.Two(t)
	d := enter(alice, wide)
	d.open("nodes", ".tiles")
	d.press("#ask-submit")
	d.Lacks(".tiles", "no report yet")
	d.Tap(".row", "bob")
	d.press("#node-rename")
	d.fill("#node-name", "vehicle 3")
	d.finish("rename")
	d.Shows(".tiles", "vehicle 3")
	d.Judge("nodes")

	d.Tap(".row", "vehicle 3")
	d.press("#node-settings")
	d.fill(`[name="log.level"]`, "debug")
	d.Judge("settings")
	d.finish("settings")
	d.Tap(".row", "vehicle 3")
	d.Shows("dialog .facts:has(.chip)", "in trial period")
	d.Judge("node")
	d.closeSheet()
	bob.Until(`level = "debug"`, "config", "show")

	// The word is given and taken back; field-tests/fleet sees updates through.
	d.open("updates", "#update-new")
	d.press("#update-new")
	d.Must(d.Choose("#update-files", file(t, "no program")))
	d.Shows("dialog .error", "")
	d.Must(d.Choose("#update-files", notetest.Binary(t, "99.0.0"), notetest.Binary(t, "98.0.0")))
	d.fill("#update-version", "99.0.0")
	d.finish("update")
	d.Shows("#update-state", "not started")
	d.Shows("#update-state ~ p", "Nodes with 98.0.0")
	d.Judge("updates")
	d.press("#update-start")
	d.finish("confirm")
	d.press("#update-stop")
	d.finish("confirm")
	d.Shows("#update-state", "stopped")

	d.open("nodes", ".tiles")
	d.Tap(".row", "vehicle 3")
	has(t, alice.Run("node", "lost", "vehicle 3"), "would be revoked: user bob", "outrider user add bob --again", "nothing was changed")
	d.press("#node-lost-submit")
	d.Shows("#confirm", "bob cannot send or receive")
	d.Judge("lost")
	rig.Eval[bool](d.Screen, `document.querySelector('#confirm').closest('dialog').close(), true`)
	d.press("#node-revoke")
	d.Shows("#confirm", "bob is not revoked")
	d.press("#sure")
	d.finish("confirm")
	d.Lacks(".tiles", "vehicle 3")
}
