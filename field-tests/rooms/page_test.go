package rooms

import (
	"path/filepath"
	"strings"
	"testing"

	"outrider/field-tests/browser"
	"outrider/field-tests/browser/rig"
)

// A phone has Alice logged in.
type phone struct {
	rig.Screen
	t *testing.T
}

func (u unit) phone() phone { return u.phoneIn("") }

func (u unit) phoneIn(lang string) phone {
	alice := rig.Person{Box: u.Alpha, User: "alice", TB: u.t, Ctx: u.ctx}
	return phone{alice.Page(browser.PageOptions{Width: 390, Height: 844, Mobile: true, Lang: lang}), u.t}
}

func (p phone) shows(selector, text string) { p.t.Helper(); p.Shows(selector, text) }
func (p phone) fits(screen string)          { p.t.Helper(); p.Judge(screen) }

func (p phone) choose(label string) {
	p.t.Helper()
	must(p.t, p.Wait(label+" to be chosen", `((l) => l && (l.click(), true))([...document.querySelectorAll('dialog label')].find((l) => l.textContent.replace(/[\u2068\u2069]/g, '') === '`+label+`'))`))
}

func (p phone) click(labels ...string) {
	p.t.Helper()
	for _, l := range labels {
		must(p.t, p.ClickText(l))
	}
}

// link is the one that the page hands out.
func (p phone) link() string {
	p.t.Helper()
	must(p.t, p.Wait("a link", `!!document.querySelector('#room-link-out')`))
	link, err := browser.Eval[string](p.Page, `document.querySelector('#room-link-out').value`)
	must(p.t, err)
	return link
}

// Alice makes a room on a phone, and changes it; the others use the command.
func TestRoomOnThePage(t *testing.T) {
	t.Parallel()
	u := newUnit(t)
	p := u.phone()
	shows, fits, choose := p.shows, p.fits, p.choose
	p.click("New chat", "New group or room")
	must(t, p.ClickText("Create"))
	shows("dialog .error", "Give it a title.")
	const title = "<b>Orders</b>"
	must(t, p.Fill("#room-title", title))
	must(t, p.ClickText("Room"))
	choose("bob")
	fits("create")
	must(t, p.ClickText("Create"))
	shows("#messages .change", "alice created "+title)
	must(t, p.Send("first order"))
	u.until(u.Bravo, "first order", "inbox", "list", "room:"+title, "--read")
	shows("#messages .state.read:not(.partly)", "read")
	u.run(u.Bravo, "send", "room:"+title, "wilco")
	shows("#messages .message:not(.own)", "bobwilco")

	must(t, p.ClickText("Members and settings"))
	must(t, p.ClickText("Add people"))
	choose("carol")
	must(t, p.ClickText("Add"))
	shows("#room-members", "carol")
	fits("members")
	must(t, p.ClickText("Settings"))
	must(t, p.Click("#room-only"))
	must(t, p.Click(`dialog button[type="submit"]`))
	u.until(u.Charlie, "moderators only", "room", "show", title)
	must(t, p.ClickText("Change \u2068bob\u2069"))
	must(t, p.ClickText("Hand the room over"))
	shows("dialog form", "cannot take it back")
	must(t, p.ClickText("Hand the room over"))
	shows("#room-members", "bobOwner")
	must(t, p.Press("\u001b"))

	u.until(u.Bravo, "gave bob the role owner", "room", "show", title)
	u.run(u.Bravo, "room", "role", title, "member", "alice")
	shows("#chat-silence", "Only moderators write here.")
	u.run(u.Bravo, "room", "remove", title, "alice")
	shows("#chat-silence", "You are not in it any more.")
	shows("#messages .change", "bob removed alice")
	fits("chat")
	must(t, p.Go("#/chats"))
	shows("#chat-list", title)
	fits("list")

	p.joinsByLink(u, title)
	p.ownsAgain(u, title)
	p.followsPolicy(u)
}

// Alice, who was removed, asks to come back.
func (p phone) joinsByLink(u unit, title string) {
	ask := func(link string) {
		must(p.t, p.Go("#/chats"))
		p.click("New chat", "New group or room", "Join by link")
		must(p.t, p.Fill("#room-link", link))
		p.click("Ask to join")
	}
	link := linkIn(p.t, u.run(u.Bravo, "room", "link", title))
	ask(link[:60])
	p.shows("dialog .error", "This link is damaged")
	p.fits("join")
	must(p.t, p.Press("\u001b"))
	ask(link)
	p.shows("#chat-silence", "wait for an answer")
	u.until(u.Bravo, "alice, by a link of bob", "room", "show", title)
	u.run(u.Bravo, "room", "refuse", title, "alice")
	p.shows("#chat-silence", "Your request to join was refused.")
	ask(linkIn(p.t, u.run(u.Bravo, "room", "link", title)))
	u.until(u.Bravo, "alice, by a link of bob", "room", "show", title)
	u.run(u.Bravo, "room", "approve", title, "alice")
	p.shows("#messages .change", "bob added alice. New members cannot read earlier messages.")
}

// An admin makes her the owner. She lets Carol in by a code on her screen, and deletes the room.
func (p phone) ownsAgain(u unit, title string) {
	p.click("Members and settings", "Owner lost?")
	p.fits("lost")
	p.click("Make the link")
	answer := linkIn(p.t, u.admin("room", "sign", p.link()))
	must(p.t, p.Fill("#room-link", answer))
	p.fits("petition")
	p.click("Accept the answer")
	p.shows("#room-members", "aliceOwner")

	u.run(u.Charlie, "room", "leave", title)
	p.click("Invite by link", "Make the link")
	p.link()
	p.fits("invite")
	photo := filepath.Join(p.t.TempDir(), "photo.png")
	must(p.t, p.SaveScreenshot(photo))
	p.click("Done")
	p.shows("#messages .change", "carol left")
	u.run(u.Charlie, "room", "join", photo)
	p.shows("#room-asking", "carol")
	p.shows("#room-links", "Valid until")
	p.fits("asking")
	p.click("Answer \u2068carol\u2069", "Approve")
	p.shows("#room-members", "carol")
	p.click("Delete for all")
	p.shows("dialog form", "Nobody writes there again")
	p.click("Delete for all")
	p.shows("dialog", "It was deleted for all.")
	must(p.t, p.Press("\u001b"))
	p.shows("#messages .change", "An admin of the network gave alice the role Owner")
	p.fits("deleted")
	u.until(u.Charlie, "alice deleted it", "room", "show", title)
}

func (p phone) followsPolicy(u unit) {
	u.admin("config", "push", "convoy", "--member", "alice,carol", "--room", "Convoy")
	must(p.t, p.Go("#/chats"))
	p.shows("#chat-list", "Convoy")
	p.click("New chat", "New group or room")
	p.choose("convoy: 2 people")
	must(p.t, p.Fill("#room-title", "Of the convoy"))
	p.fits("security-group")
	p.click("Create")
	p.shows("#messages .change", "alice added carol")
	must(p.t, p.Go("#/chats"))
	must(p.t, p.Wait("the room to open", `((a) => a && (a.click(), true))([...document.querySelectorAll('#chat-list a')].find((a) => a.textContent.includes('Convoy')))`))
	p.shows("body", "No messages with")
	p.click("Members and settings")
	p.shows("dialog", "everybody of the security group convoy")
	p.fits("default")
	must(p.t, p.Press("\u001b"))
	u.admin("config", "push", "convoy", "--room", "none")
	p.shows("#chat-silence", "This room is frozen")
}

// Carol's node is off when Alice removes Bob.
func TestRemovalIsKnownToSome(t *testing.T) {
	t.Parallel()
	u := newUnit(t)
	u.run(u.Alpha, "room", "create", "Convoy", "bob", "carol")
	u.until(u.Charlie, "Convoy", "room", "list")
	u.Charlie.Kill()
	u.run(u.Alpha, "room", "remove", "Convoy", "bob")
	out := u.run(u.Alpha, "room", "show", "Convoy")
	for _, want := range []string{"removal     of bob: known to 1 of 2\n", "unconfirmed carol\n", "removed members can read their messages"} {
		if !strings.Contains(out, want) {
			t.Errorf("no %q in\n%s", want, out)
		}
	}
	members := func(lang, button string) phone {
		p := u.phoneIn(lang)
		p.shows("#chat-list", "Convoy")
		must(t, p.Click("#chat-list a"))
		p.click(button)
		return p
	}
	de := members("de", "Mitglieder und Einstellungen")
	de.shows("#room-removal", "Entfernt: bob. Das wissen 1 von 2.1 Mitglied hat es nicht bestätigtcarolBis ein Mitglied")
	de.fits("removal")
	en := members("", "Members and settings")
	en.shows("#room-removal", "Removal of bob: known to 1 of 2.1 member has not confirmed itcarolRemoved people can read")

	must(t, u.Charlie.Up(u.ctx))
	u.login(u.Charlie, "carol")
	en.shows("#room-removal", "known to 2 of 2.")
	if out := u.run(u.Alpha, "room", "show", "Convoy"); !strings.Contains(out, "known to 2 of 2") || strings.Contains(out, "unconfirmed") {
		t.Errorf("when all know:\n%s", out)
	}
}
