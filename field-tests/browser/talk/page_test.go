package talk

import (
	"context"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"outrider/field-tests/browser"
	"outrider/field-tests/scenario"
)

// A phone shows alice's page. TALK_PICTURES names a folder for pictures of its screens.
type phone struct {
	*browser.Page
	t *testing.T
}

func visible(selector, text string) string {
	return `[...document.querySelectorAll(` + strconv.Quote(selector) + `)].find((e) => e.getClientRects().length && e.textContent.replace(/[\u2068\u2069]/g, '').includes(` + strconv.Quote(text) + `))`
}

func (p phone) shows(selector, text string) {
	p.t.Helper()
	must(p.t, p.Wait(selector+" with "+text, "!!"+visible(selector, text)))
}

func (p phone) lacks(selector, text string) {
	p.t.Helper()
	must(p.t, p.Wait("no "+selector+" with "+text, "!"+visible(selector, text)))
}

// open opens the details of a message, and waits until they are whole.
func (p phone) open(text string) {
	p.t.Helper()
	p.lacks("dialog", "")
	must(p.t, p.Wait("the message "+text, `((e) => !!e && (e.click(), true))(`+visible("#messages .text", text)+`)`))
	p.shows("dialog #why", "")
}

// tap finds and presses in one step: the details are painted anew with each event.
func (p phone) tap(text string) {
	p.t.Helper()
	must(p.t, p.Wait("the button "+text, `((e) => !!e && (e.click(), true))(`+visible("dialog button", text)+`)`))
}

func (p phone) shut() {
	p.t.Helper()
	must(p.t, p.Press("\u001b"))
	p.lacks("dialog", "")
}

func (p phone) fits(screen string) {
	p.t.Helper()
	must(p.t, p.Wait(screen+" to fit", `[document.documentElement, ...document.querySelectorAll('.dialog-body, .scroller')].every((e) => e.scrollWidth <= e.clientWidth)`))
	if dir := os.Getenv("TALK_PICTURES"); dir != "" {
		must(p.t, p.SaveScreenshot(filepath.Join(dir, screen+".png")))
	}
}

func TestOnThePage(t *testing.T) {
	t.Parallel()
	alice, bob, carol := three(t)
	b, err := browser.Start(context.WithoutCancel(t.Context()), browser.Options{})
	must(t, err)
	defer b.Close()
	page, err := b.Page(browser.PageOptions{Width: 390, Height: 844, Mobile: true})
	must(t, err)
	p := phone{page, t}
	bob.run("group", "create", "Convoy", "alice", "carol")
	bob.run("send", convoy, "<b>code</b> 4711")
	alice.until("4711", "inbox", "list", convoy)
	must(t, p.Open(alice.PageURL()))
	must(t, p.Login("alice", scenario.UserPassword))
	must(t, p.OpenChat("Convoy"))

	p.open("4711")
	p.tap("+1")
	p.shows("dialog .facts", "+1alice")
	p.fits("details")
	p.tap("Reply")
	p.shows("#compose-reply", "<b>code</b> 4711")
	must(t, p.Press("over to @c"))
	p.shows("#compose-names", "@carol")
	p.fits("compose")
	must(t, p.ClickText("@carol"))
	must(t, p.Press("now\r"))
	p.shows("#messages .own .quote", "bob<b>code</b> 4711")
	p.lacks("#compose-reply", "")
	carol.until("mentions    carol", "message", "show", carol.has(convoy, "over to @carol now"))
	p.open("over to")
	p.tap("Edit")
	must(t, p.Fill("#edit-text", "over to you"))
	p.tap("Save")
	carol.run("message", "react", carol.has(convoy, "over to you"), "wilco")
	p.shows("#messages .own .said", "wilcoedited")

	carol.run("send", convoy, "--ask-ack", "@alice report")
	p.shows("#messages .mention", "Mentions you")
	must(t, p.Click(`[aria-controls="compose-options"]`))
	must(t, p.Click("#compose-ask"))
	p.fits("options")
	must(t, p.Send("move"))
	bob.run("message", "acknowledge", bob.has(convoy, "move"))
	p.shows("#messages .acks", "Acknowledged by 1 of 2")
	p.fits("chat")
	must(t, p.ClickText("Acknowledge"))
	carol.until("answered    alice", "message", "show", carol.has(convoy, "@alice report"))
	p.open("move")
	p.shows("#acks", "carolno answer")
	p.tap("Send again")
	p.shows("#acks", "Direct messages sent: 1")
	p.fits("acks")
	carol.run("message", "acknowledge", carol.has("alice", "move"))
	p.shows("#acks", "Acknowledged by 2 of 2")
	p.tap("Star")
	p.shows("dialog button", "Remove star")
	p.shut()

	carol.run("message", "react", carol.has(convoy, "over to you"), "--undo")
	p.lacks("#messages", "wilco")
	bob.run("recall", bob.has(convoy, "<b>code</b> 4711"))
	p.shows("#messages .quote", "The original is not shown here.")
	p.lacks("body", "4711")
	p.open("@alice report")
	p.tap("Delete for me")
	p.tap("Yes, delete it")
	p.lacks("#messages", "@alice report")

	for _, mark := range []string{"Mute", "Pin"} {
		p.lacks("dialog", "")
		must(t, p.Click("#chat-marks"))
		p.shows("dialog", "Decline and leave")
		p.fits("marks")
		p.tap(mark)
	}
	p.lacks("dialog", "")
	must(t, p.Go("#/chats"))
	bob.run("send", convoy, "chatter")
	p.shows("#chat-list li:first-child", "chatterpinnedmuted1")
	p.lacks("#nav-badge", "")
	bob.run("send", convoy, "-p", "flash", "contact")
	p.shows("#nav-badge", "1 unread message")
	p.fits("list")

	must(t, p.OpenChat("carol"))
	must(t, p.Click("#chat-marks"))
	p.tap("Block")
	p.shows("#chat-list", "Convoy")
	p.lacks("#chat-list", "carol")
	must(t, p.Click("#marked"))
	p.shows("dialog .row", "alicemove")
	p.fits("marked")
	p.tap("Unblock")
	p.lacks("dialog button", "Unblock")
	p.shut()
	p.shows("#chat-list", "carol")

	german, err := b.Page(browser.PageOptions{Width: 320, Height: 640, Mobile: true, Light: true, Lang: "de"})
	must(t, err)
	g := phone{german, t}
	must(t, g.Open(alice.PageURL()))
	must(t, g.Login("alice", scenario.UserPassword))
	must(t, g.OpenChat("Convoy"))
	g.shows("#messages .acks", "Bestätigt von 2 von 2")
	g.fits("de-chat")
	g.open("move")
	g.fits("de-details")
	g.shut()
	must(t, g.Click("#chat-marks"))
	g.tap("Ablehnen und verlassen")
	g.shows("#chat-list", "carol")
	g.lacks("#chat-list", "Convoy")
	bob.until("alice left", "group", "show", "Convoy")
	if problems := append(p.Problems(), g.Problems()...); len(problems) > 0 {
		t.Errorf("the browser complains: %q", problems)
	}
}
