package door

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"outrider/field-tests/browser/rig"
	"outrider/field-tests/card"
	"outrider/field-tests/scenario"
)

func TestSetupAsksWhoUnlocksTheNode(t *testing.T) {
	const passphrase = "seven herons cross the weir 4417"
	onCard := filepath.Join(card.New(t, "256M").Dir, "node")
	n := unboxWith(t, "new", "10.77.0.17", func(dir string) error {
		must(t, os.Mkdir(onCard, 0o750))
		return os.Symlink(onCard, dir)
	})
	h := newHandset(t, n.ca())
	h.open("https://"+n.IP+":7443/c/?setup#DEVICE-"+n.code(), "#setup-create")
	h.Tap("#setup-create", "")
	h.submit("setup", "setup-network", "eagle")
	h.submit("setup", "setup-name", "alice", "door-password", scenario.UserPassword, "door-again", scenario.UserPassword)
	h.Shows(".setup-holder", "after a battery swap")
	h.Judge("setup-holder")
	h.Tap("#setup-holder-passphrase", "")
	h.submit("setup", "setup-admin", scenario.AdminPassword, "setup-admin-again", scenario.AdminPassword, "setup-storage", passphrase, "setup-storage-again", "another")
	h.Shows("#setup-error", "same storage passphrase twice")
	h.submit("setup", "setup-storage-again", passphrase)
	h.Shows("#setup-storage-words li:nth-child(24)", "")
	words := rig.Eval[[]string](h.Screen, `[...document.querySelectorAll('.door-sheet li')].map((e) => e.textContent)`)
	h.submit("setup-storage-words")
	h.Shows("#setup-words", "controls the network")
	h.submit("setup-words")
	h.Shows("#checklist", "")

	must(t, n.Stop())
	type status struct {
		Method string
		Locked bool
	}
	if got, want := cli[status](t, n.Box, "", "storage", "close"), (status{"passphrase", true}); got != want {
		t.Errorf("after closing: got %+v, want %+v", got, want)
	}
	if cli[status](t, n.Box, strings.Join(words, " ")+"\n", "storage", "unlock", "--words-file", "-").Locked {
		t.Error("the words that the page has shown leave the node locked")
	}
}
