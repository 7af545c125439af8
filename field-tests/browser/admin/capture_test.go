package admin

import (
	"context"
	"os"
	"testing"

	"outrider/field-tests/browser/rig"
	"outrider/field-tests/card"
	"outrider/field-tests/scenario"
)

func TestLockedNodeIsRecoveredAndErased(t *testing.T) {
	t.Parallel()
	disk := card.New(t, "256M")
	alice, bob := rig.Two(t)
	alice.Admin("policy", "set", "leaders", "--new", "--member", "bob", "--may-erase", "on")
	bob.Until("leaders", "policy", "list")
	status, err := bob.API.Status(t.Context())
	rig.Must(t, err)
	lockOnCard(t, bob, disk)

	held := desk{Screen: rig.Window(t, phone), at: bob}
	rig.Eval[bool](held.Screen, `setTimeout(() => location.assign("`+bob.PageURL()+`")), true`) // Open would wait for the web app
	held.fill("#unlock-passphrase", "a wrong guess")
	held.press("#unlock-submit")
	held.Shows("#unlock-error", "does not unlock")
	held.Judge("locked")
	held.press("#unlock-recover")
	held.Shows("#unlock-request", "")
	held.Judge("locked-recover")

	d := enter(alice, wide)
	typePassword := func() {
		d.fill("#again-password", scenario.AdminPassword)
		d.press("#again-submit")
	}
	d.open("nodes", ".tiles")
	d.Shows(".tiles", "No storage lock")
	d.Judge("nodes-locks")
	d.press("#nodes-recover")
	d.fill("#recover-request", rig.Eval[string](held.Screen, `document.getElementById('unlock-request').value`))
	d.press("#recover-submit")
	typePassword()
	held.fill("#unlock-words", d.text("#recover-words"))
	d.closeSheet()
	held.press("#unlock-submit")
	held.Must(held.Wait("the web app", `location.pathname === '/'`))

	held.Screen = bob.Phone()
	held.press(`a[href="#/more"]`, "#more-erase")
	held.fill("#erase-password", scenario.UserPassword)
	held.Judge("erase-password")
	held.press("#erase-next", "#erase-sure")
	held.Judge("erase-confirm")
	held.press("#erase-now")
	held.Shows("#erase-begun", "")
	bob.Poll("an empty data directory", func() (bool, error) {
		left, err := os.ReadDir(bob.Dir)
		return len(left) == 0, err
	})

	alice.Admin("node", "lost", status.Node, "--yes")
	d.press("#nodes-erase")
	d.fill("#erase-node", status.Node[:8])
	d.press("#erase-submit", "#sure", "#confirm-submit")
	typePassword()
	d.Lacks("dialog", "")
}

// lockOnCard moves a node to a card, gives it a lock, and leaves it at its locked start page.
func lockOnCard(t *testing.T, p rig.Person, disk *card.Card) {
	rig.Must(t, p.Stop())
	rig.Must(t, os.CopyFS(disk.Dir+"/node", os.DirFS(p.Dir)))
	rig.Must(t, os.Remove(disk.Dir+"/node/place")) // it is moved, not restored
	rig.Must(t, os.RemoveAll(p.Dir))
	rig.Must(t, os.Symlink(disk.Dir+"/node", p.Dir))
	p.Run("storage", "lock", "--passphrase-file", file(t, "seven herons cross the weir 4417"))
	rig.Must(t, p.Up(t.Context())) // it stores the admins' slot
	rig.Must(t, p.Stop())
	p.Run("storage", "close")
	started, cancel := context.WithCancel(t.Context())
	cancel()
	_ = p.Up(started) // it would wait for the node's status
	p.Poll("the locked page", func() (bool, error) {
		err := p.API.Do(t.Context(), "GET", "/v1/storage/unlock", nil, nil)
		return err == nil, err
	})
}
