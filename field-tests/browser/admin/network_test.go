package admin

import (
	"fmt"
	"strings"
	"testing"

	"outrider/field-tests/browser/rig"
	"outrider/field-tests/scenario"
)

func TestAdminsAreAddedAndRemoved(t *testing.T) {
	t.Parallel()
	alice, bob := rig.Two(t)
	d := enter(alice, wide)

	d.press("#invite-team")
	d.fill("#team-name", "recce")
	d.fill("#team-uses", "3")
	d.address()
	d.press("#team-submit")
	d.Shows("dialog .lead", "recce-1 … recce-3")
	d.closeSheet()
	d.Shows(".tiles", "recce-2")

	// Who has no node gets a code for this one's page, but never in place of somebody who lives here.
	d.press("#invite-one", `#invite-where [value="code"]`)
	d.fill("#invite-name", "Alice")
	d.press("#invite-submit")
	d.Shows("dialog .error", "taken")
	d.fill("#invite-name", "mora")
	d.press("#invite-submit")
	d.Shows("#door-code", "-")
	d.closeSheet()

	// The root key goes to paper, for which the session is not enough.
	again := func() {
		d.fill("#again-password", scenario.AdminPassword)
		d.press("#again-submit")
	}
	d.open("admins", "#admins")
	d.Judge("admins-alone")
	d.press("#root-make-submit")
	again()
	d.Shows("dialog .words", "")
	words := strings.Join(rig.Eval[[]string](d.Screen, `[...document.querySelectorAll('dialog .words li')].map((e) => e.textContent)`), " ")
	d.Judge("root")
	d.press("#root-next")
	d.fill("#sheet-words", words)
	d.press("#root-submit")
	again()
	d.Lacks("dialog, #root-make", "")

	// A second admin is offered what the role allows.
	d.press("#admin-add")
	d.Shows(`dialog a[href="/handbook/admins#add-an-admin"]`, "handbook")
	d.closeSheet()
	_, err := bob.CLI(bob.Ctx, scenario.AdminPassword+"\n", "admin", "add", "--role", "invite", "--words-file", file(t, words), "--password-file", "-")
	rig.Must(t, err)
	other := enter(bob, phone)
	other.Shows("#invite-one", "")
	other.Lacks("#revoke-list", "")
	bob.Refused("may not do this", "user", "signout", "alice", "--admin-password-file", file(t, scenario.AdminPassword))
	d.Shows("#admins", "Only invite")
	has(t, alice.Run("node", "lost", "bob"), "holds an admin key", "outrider admin remove")
	alice.Refused("recovery phrase", "node", "lost", "bob", "--yes", "--admin-password-file", file(t, scenario.AdminPassword))
	d.press("#admins .danger")
	d.fill("#sheet-words", words)
	d.press("#keep-node", "#sure")
	d.Judge("remove")
	d.finish("confirm")
	d.Shows("#admins", "removed")
	other.Shows(".notice", "The session has ended")
	if record := alice.Run("admin", "record"); !strings.Contains(record, "network/admins/remove") || strings.Contains(record, strings.Join(strings.Fields(words)[:3], " ")) {
		t.Errorf("the record is\n%s", record)
	}
}

func TestTwoAdminsJoinHands(t *testing.T) {
	t.Parallel()
	founder := func(network string) rig.Person {
		p := rig.Person{TB: t, Ctx: t.Context()}
		p.Box = another(p, network)
		port, err := scenario.FreePorts(p.IP, 1)
		rig.Must(t, err)
		rig.Must(t, p.Append(fmt.Sprintf("\n[federation]\nlisten = \"%s:%d\"\n", p.IP, port[0])))
		rig.Must(t, p.CreateNetwork(p.Ctx, network))
		up(p, p.Box)
		return p
	}
	d, theirs := enter(founder("eagle"), wide), enter(founder("hawk"), phone)
	d.open("networks", "#accept")
	d.press("#offer-new-submit", "#with-default", "#offer-submit")
	paper, code := d.text("#paper-text"), d.text("#paper-code")
	d.Judge("offer")
	d.closeSheet()
	theirs.open("networks", "#accept")
	theirs.press("#accept")
	theirs.Must(theirs.Choose("#paper-file", file(t, paper)))
	theirs.Shows("#agree", "eagle")
	theirs.Lacks("dialog", code)
	theirs.Judge("phone-agree")
	theirs.fill("#agree-code", code)
	theirs.press("#with-default", "#agree-submit")
	d.press("#accept")
	d.fill("#paper-given", theirs.text("#paper-text"))
	d.press("#given-submit")
	d.fill("#agree-code", code)
	d.press("#agree-submit")
	d.Shows("#agree .error", "code")
	d.fill("#agree-code", theirs.text("#paper-code"))
	d.finish("agree")
	d.Shows(".card:has(.good)", "hawk")
	d.Shows(".card", "in contact now")
	d.Judge("networks")
	d.press("#part-0")
	d.finish("confirm")
	d.Shows(".card", "ended by us")
	d.open("record", ".record")
	d.Shows(".record", "Agreement signed: hawk")
}
