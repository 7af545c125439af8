package admin

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"outrider/field-tests/browser/rig"
	"outrider/field-tests/scenario"
	"outrider/offline/deeplink"
)

// hasCodeOf compares the first sheet's QR code, square by square, with the one that the command prints.
func (d desk) hasCodeOf(link string) {
	d.TB.Helper()
	want, err := deeplink.QR(link)
	d.Must(err)
	const quiet = 4
	side := want.Size + 2*quiet
	dark := rig.Eval[[]bool](d.Screen, fmt.Sprintf(`((c) => (c.fill(new Path2D(document.querySelector('#paper .qr path').getAttribute('d'))),
		[...c.getImageData(0, 0, %[1]d, %[1]d).data.filter((_, i) => i %% 4 === 3)].map((a) => a > 127)))(new OffscreenCanvas(%[1]d, %[1]d).getContext('2d'))`, side))
	for i := range want.Size * want.Size {
		if x, y := i%want.Size, i/want.Size; dark[(y+quiet)*side+x+quiet] != want.Black(x, y) {
			d.TB.Fatalf("the sheet's QR code differs at %d, %d", x, y)
		}
	}
}

func TestA10A11D04PeopleOnTheAdminPage(t *testing.T) {
	t.Parallel()
	alice, bob := rig.Two(t)
	d := enter(alice, wide)
	d.Shows("#people-count", "2 of 2")

	// From a spreadsheet's file to sheets, of which one joins a node.
	d.press("#invite-list")
	d.Must(d.Choose("#list-file", file(t, "Name,Groups\n<img src=x>,convoy\n")))
	d.Shows("dialog .error", "2: ")
	d.Must(d.Choose("#list-file", file(t, "\ufeffName;Groups;Role\r\nJürgen Haas;convoy;\r\nОксана;convoy;guest\r\nbob;convoy;\r\n")))
	d.Shows("dialog", "New: 2. Known already: 1.")
	d.Shows("dialog .notice", "no group convoy yet")
	d.Shows("#list-reading", "Column A (Name): name")
	d.Judge("list")
	d.address()
	d.press("#list-submit")
	d.Shows("#list-done", "2 of 2")
	sheet := scenario.Invitation{Link: d.text("#paper .paper-link"), Password: d.text("#paper .secret")}
	d.hasCodeOf(strings.Replace(sheet.Link, "outrider:/", "https://127.0.0.1:7443", 1))
	const onPaper = `[...document.styleSheets].flatMap((s) => [...s.cssRules]).filter((r) => r.media?.mediaText === (on ? 'print' : 'all')).forEach((r) => { r.media.mediaText = on ? 'all' : 'print'; })`
	rig.Eval[bool](d.Screen, `((on) => `+onPaper+`)(true), true`)
	d.Shows("#paper article + article:has(.qr)", "Оксана")
	d.Lacks("dialog, nav", "")
	d.Fits("paper")
	rig.Eval[bool](d.Screen, `((on) => `+onPaper+`)(false), true`)
	d.closeSheet()
	d.Must(d.Wait("no secret on the page", `!document.querySelector('#paper *')`))
	d.Shows("#people-count", "2 of 4")
	charlie := another(alice, "charlie")
	rig.Must(t, charlie.Join(alice.Ctx, sheet))
	up(alice, charlie)
	d.Shows("#waiting", "Jürgen Haas")
	d.Shows("#people-count", "3 of 4")
	d.Judge("people")
	d.press("#renew")
	d.finish("confirm")
	d.Lacks("#waiting", "")
	d.press(`#people-which [value="invited"]`)
	d.Shows(".tiles", "Оксана")
	d.Lacks(".tiles", "bob")
	d.press(`#people-which [value=""]`)

	// A phone is lost at the far node.
	lost := bob.Phone()
	d.Tap(".row", "bob")
	d.Judge("person")
	d.press("#devices", `[id^="device-"][id$="-submit"]`)
	d.Shows(`[id^="device-"] .error`, "last device")
	d.Judge("devices")
	rig.Eval[bool](d.Screen, `document.querySelector('[id^="device-"]').closest('dialog').close(), true`)
	d.press("#signout")
	d.finish("confirm")
	lost.Shows("#login-submit", "")
	bob.Refused("admin has ended your sessions", "inbox", "list")
	alice.Run("inbox", "list")
	bob.Login()

	// Many leave at once, and their names stay theirs.
	alice.Refused(`"nobody"`, "revoke", "list", file(t, "bob\nnobody\n"))
	d.press("#revoke-list")
	d.Must(d.Choose("#revoke-file", file(t, "Name\nJürgen Haas\nОксана\n")))
	d.press("#confirm-submit")
	d.Shows("dialog .error", "Tick the box")
	d.Judge("revoke")
	d.press("#sure")
	d.finish("confirm")
	d.Shows("#people-count", "2 of 2")
	has(t, alice.Admin("--json", "revoke", "list", file(t, "jürgen haas\nbob\n"), "--for-ever"), `"names":["bob"]`, `"already":["Jürgen Haas"]`, `"generation":3`)
	d.press("#invite-one")
	d.fill("#invite-name", "JÜRGEN HAAS")
	d.address()
	d.press("#invite-submit")
	d.Shows("dialog .error", "never given to another person")
	d.press("#invite-again", "#invite-submit")
	back := scenario.Invitation{Link: d.text("#link-text"), Password: d.text("#link-password")}
	d.Judge("link")
	d.closeSheet()
	delta := another(alice, "delta")
	rig.Must(t, delta.Join(alice.Ctx, back))
	up(alice, delta)
	d.Shows(".row:has(.good)", "Jürgen Haas")

	// All of it is written down, also what a command does while no node runs.
	rig.Must(t, alice.Stop())
	if _, err := alice.Invite(alice.Ctx, "bob", alice.GossipAddr()); err == nil || !strings.Contains(err.Error(), "never given") {
		t.Errorf("a revoked name with no node running: %v", err)
	}
	_, err := alice.Invite(alice.Ctx, "Nadia Okafor", alice.GossipAddr())
	rig.Must(t, err)
	rig.Must(t, alice.Up(alice.Ctx))
	d.Shows(".notice", "The session has ended")
	d.Must(d.Press(scenario.AdminPassword + "\r"))
	d.open("record", ".record")
	for _, line := range []string{"Invited: Jürgen Haas, Оксана", "Sessions ended: bob", "Revoked from a list: Jürgen Haas, Оксана", "Policy changed: convoy", "outrider user add: Nadia Okafor"} {
		d.Shows(".record li", line)
	}
	d.Shows(".record li:has(.bad)", "outrider user add: bob")
	d.Judge("record")
	has(t, alice.Run("admin", "record"), "page 127.0.0.1", "admin/signout", "Nadia Okafor")
	rig.Must(t, filepath.WalkDir(filepath.Join(alice.Dir, "admin"), func(path string, e fs.DirEntry, err error) error {
		if raw, _ := os.ReadFile(path); bytes.Contains(raw, []byte("Okafor")) || bytes.Contains(raw, []byte("Haas ")) {
			t.Errorf("%s has a name", path)
		}
		return err
	}))
}

func TestGroupsOnAPhone(t *testing.T) {
	t.Parallel()
	alice, bob := rig.Two(t)
	d := enter(alice, phone)
	d.Judge("phone-people")
	create := func(group string) {
		d.open("groups", "#group-0")
		d.press("#group-new")
		d.Must(d.Press(group + "\r"))
		d.Shows("#switch-files", "")
	}
	create("delta")
	d.Tap(".members .check", "bob")
	d.press("#policy-submit")
	d.Shows("dialog .notice", "no group delta yet")
	d.finish("confirm")
	d.Shows(".lines", "Version 1")

	d.press("#switch-files", "#section-messages summary", "#section-tak summary")
	d.fill("#switch-max-lifetime", "soon")
	d.press("#policy-submit")
	d.Shows("#policy .error", "max-lifetime")
	d.fill("#switch-max-lifetime", "12h")
	d.fill("#switch-tak-team", "dark blue")
	d.Judge("phone-group")
	d.press("#policy-submit")
	d.Shows("#preview", "bob")
	d.Shows("#preview", "the TAK team is Dark Blue")
	d.Judge("phone-preview")
	note := file(t, "a note")
	bob.Until("delta", "config", "list")
	bob.Run("file", "send", "alice", note) // a preview changes nothing
	d.finish("confirm")
	bob.Until("12h", "--json", "config", "list")
	bob.Refused("delta", "file", "send", "alice", note)

	d.press("#back-1-submit")
	d.finish("confirm")
	d.Shows(".lines li:has(.good)", "Version 3")
	bob.Until(`"sequence":3`, "--json", "config", "list")
	bob.Run("file", "send", "alice", note)

	create("detla")
	d.press("#policy-submit")
	d.Shows("dialog .notice", "Did you mean delta?")
	d.closeSheet()
	d.open("groups", "#group-1")
	d.Lacks(".tiles", "detla")
	d.Judge("phone-groups")

	// A reload asks for no password, and every language fits.
	for _, l := range []struct{ code, theme, files string }{{"de", "red", "Dateien"}, {"es", "day", "Archivos"}, {"fr", "night", "Fichiers"}, {"uk", "day", "Файли"}} {
		d.Must(d.Show(alice.PageURL()+"admin/?lang="+l.code+"#groups/delta", "the group", `!!document.querySelector('#switch-files')`))
		d.Must(d.SetTheme(l.theme))
		d.press("#switch-files", "#policy-submit")
		d.Shows("#preview > .points", l.files)
		d.Fits("preview-" + l.code)
		for screen, shows := range map[string]string{"people": ".tiles", "access": "#token-new", "more": ".tiles"} {
			d.open(screen, shows)
			d.Fits(screen + "-" + l.code)
		}
	}
}
