// Package drawer tests a conversation's saved files with two nodes. One user works on the
// command line, and the other in the web app.
package drawer

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"outrider/field-tests/browser/rig"
)

func TestMain(m *testing.M) { rig.Main(m) }

func fill(s rig.Screen, selector, value string) {
	s.TB.Helper()
	s.Shows(selector, "")
	rig.Eval[bool](s, `((e) => (e.value = '`+value+`', e.dispatchEvent(new Event('input'))))(document.querySelector('`+selector+`'))`)
}

func TestDrawerByCommandAndPage(t *testing.T) {
	alice, bob := rig.Two(t)
	file := filepath.Join(t.TempDir(), "map.pdf")
	rig.Must(t, os.WriteFile(file, []byte("contours"), 0o600))
	id := regexp.MustCompile(`\b[a-z2-7]{26}\b`).FindString(alice.Run("file", "send", "bob", file))
	alice.Run("drawer", "save", id, "--folder", "maps")
	alice.Run("drawer", "put", "bob", file, "--folder", "maps")
	alice.Run("send", "bob", "the ford is open")
	alice.Until("delivered", "file", "list")
	bob.Until("contours", "drawer", "get", "alice", "maps/map (2).pdf", "-o", "-")
	alice.Refused("fit for any disk", "drawer", "folder", "bob", "../out")

	s := bob.Phone()
	s.Tap("a.row", "alice")
	s.Tap("#chat-marks", "")
	s.Tap("#menu-drawer", "")
	s.Tap("#drawer-rows button", "maps")
	s.Shows("#drawer-rows button", "map (2).pdf")
	s.Judge("drawer")
	s.Tap("#drawer-rows button", "map (2).pdf")
	s.Judge("drawer-entry")
	s.Must(s.Wait("the file", `(fetch(document.getElementById('drawer-get').href).then((r) => r.text()).then((x) => { window.got = x; }), window.got === 'contours')`))
	fill(s, "#drawer-name", "south.pdf")
	s.Tap("#drawer-ok", "")
	alice.Until("maps/south.pdf", "drawer", "search", "SOUTH")

	rig.Eval[bool](s, `((list, e) => (list.items.add(new File(['from the page'], 'note.bin')), e.files = list.files, e.dispatchEvent(new Event('change'))))(new DataTransfer(), document.getElementById('drawer-files'))`)
	alice.Until("from the page", "drawer", "get", "bob", "maps/note.bin", "-o", "-")
	alice.Run("drawer", "move", "bob", "maps", "old/")
	alice.Admin("config", "push", "default", "--keep-days", "30")
	s.Shows(".drawer", "auto-delete: 30")
	fill(s, "#drawer-search", "sou")
	s.Tap("#drawer-rows button", "old/maps/south.pdf")
	s.Tap("#drawer-remove", "")
	s.Tap("#drawer-remove-sure", "")
	s.Shows(".drawer", "Nothing has that name")
	alice.Poll("the removal", func() (bool, error) { return !strings.Contains(alice.Run("drawer", "list", "bob"), "south"), nil })

	s.Tap(".drawer .close", "")
	s.Tap("#messages .text", "the ford is open")
	s.Tap("#message-details", "")
	s.Tap(".select-key", "To saved files")
	s.Tap("#drawer-ok", "")
	alice.Until("the ford is open.txt", "drawer", "list", "bob")
}
