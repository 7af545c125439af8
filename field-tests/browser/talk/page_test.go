package talk

import (
	"testing"

	"outrider/field-tests/browser"
	"outrider/field-tests/browser/rig"
)

// A phone shows a person's page.
type phone struct{ rig.Screen }

// open opens the menu of a message.
func (p phone) open(text string) {
	p.TB.Helper()
	p.Lacks("dialog", "")
	p.Tap("#messages .text", text)
	p.Shows(".message-menu", "")
}

// details opens the details of a message, and waits until they are whole.
func (p phone) details(text string) {
	p.TB.Helper()
	p.open(text)
	p.tap("Message details")
	p.Shows("dialog #why", "")
}

func (p phone) tap(text string) {
	p.TB.Helper()
	p.Tap("dialog button", text)
}

func (p phone) shut() {
	p.TB.Helper()
	p.Must(p.Press("\u001b"))
	p.Lacks("dialog", "")
}

// menu chooses from the menu of the open chat.
func (p phone) menu(item string) {
	p.TB.Helper()
	p.Lacks("dialog", "")
	p.Must(p.Click("#chat-marks"))
	p.Must(p.Click("#menu-" + item))
}

func TestOnThePage(t *testing.T) {
	t.Parallel()
	alice, bob, carol := rig.Three(t)
	bob.Run("group", "create", "Convoy", "alice", "carol")
	bob.Run("send", convoy, "<b>code</b> 4711")
	alice.Until("4711", "inbox", "list", convoy)
	p := phone{alice.Page(browser.PageOptions{Width: 390, Height: 844, Mobile: true})}
	rig.Must(t, p.OpenChat("Convoy"))

	p.open("4711")
	p.tap("+1")
	p.details("4711")
	p.Shows("dialog .facts", "+1alice")
	p.Judge("details")
	p.tap("More actions")
	p.tap("Reply")
	p.Shows("#compose-reply", "<b>code</b> 4711")
	rig.Must(t, p.Press("over to @c"))
	p.Shows("#compose-names", "@carol")
	p.Judge("compose")
	rig.Must(t, p.ClickText("@carol"))
	rig.Must(t, p.Press("now\r"))
	p.Shows("#messages .own .quote", "bob<b>code</b> 4711")
	p.Lacks("#compose-reply", "")
	carol.Until("mentions    carol", "message", "show", carol.Has(convoy, "over to @carol now"))
	p.open("over to")
	p.tap("Edit")
	rig.Must(t, p.Fill("#edit-text", "over to you"))
	p.tap("Save")
	carol.Run("message", "react", carol.Has(convoy, "over to you"), "wilco")
	p.Shows("#messages .own .said", "wilcoedited")

	carol.Run("send", convoy, "--ask-ack", "@alice report")
	p.Shows("#messages .mention", "Mentions you")
	rig.Must(t, p.Click(`[aria-controls="compose-options"]`))
	rig.Must(t, p.Click("#compose-ask"))
	p.Judge("options")
	rig.Must(t, p.Send("move"))
	bob.Run("message", "acknowledge", bob.Has(convoy, "move"))
	p.Shows("#messages .acks", "Acknowledged by 1 of 2")
	p.Judge("chat")
	rig.Must(t, p.ClickText("Acknowledge"))
	carol.Until("answered    alice", "message", "show", carol.Has(convoy, "@alice report"))
	p.details("move")
	p.Shows("#acks", "carolno answer")
	p.tap("Resend")
	p.Shows("#acks", "Direct messages sent: 1")
	p.Judge("acks")
	carol.Run("message", "acknowledge", carol.Has("alice", "move"))
	p.Shows("#acks", "Acknowledged by 2 of 2")
	p.tap("Star")
	p.Shows("dialog button", "Remove star")
	p.shut()

	carol.Run("message", "react", carol.Has(convoy, "over to you"), "--undo")
	p.Lacks("#messages", "wilco")
	bob.Run("recall", bob.Has(convoy, "<b>code</b> 4711"))
	p.Shows("#messages .quote", "The original is not shown here.")
	p.Lacks("body", "4711")
	p.open("@alice report")
	p.tap("Delete for me")
	p.tap("Yes, delete it")
	p.Lacks("#messages", "@alice report")

	for _, mark := range []string{"Mute", "Pin"} {
		p.Lacks("dialog", "")
		rig.Must(t, p.Click("#chat-marks"))
		p.Shows("dialog", "Decline and leave")
		p.Judge("marks")
		p.tap(mark)
	}
	p.Lacks("dialog", "")
	rig.Must(t, p.Go("#/chats"))
	bob.Run("send", convoy, "chatter")
	p.Shows("#chat-list li:first-child", "chatterpinnedmuted1")
	p.Lacks("#nav-badge", "")
	bob.Run("send", convoy, "-p", "flash", "contact")
	p.Shows("#nav-badge", "1 unread message")
	p.Judge("list")

	rig.Must(t, p.OpenChat("carol"))
	rig.Must(t, p.Click("#chat-marks"))
	p.tap("Block")
	p.Shows("#chat-list", "Convoy")
	p.Lacks("#chat-list", "carol")
	rig.Must(t, p.Click("#marked"))
	p.Shows("dialog .row", "alicemove")
	p.Judge("marked")
	p.tap("Unblock")
	p.Lacks("dialog button", "Unblock")
	p.shut()
	alice.Run("inbox", "block", "carol")
	p.Lacks("#chat-list", "carol")
	rig.Must(t, p.OpenChat("carol"))
	p.menu("blocked")
	rig.Must(t, p.WaitMessage("move"))
	rig.Must(t, p.Go("#/chats"))
	p.Shows("#chat-list", "carol")

	g := phone{alice.Page(browser.PageOptions{Width: 320, Height: 640, Mobile: true, Light: true, Lang: "de"})}
	rig.Must(t, g.OpenChat("Convoy"))
	g.Shows("#messages .acks", "Bestätigt von 2 von 2")
	g.Judge("de-chat")
	g.open("move")
	g.Tap("#message-details", "")
	g.Shows("dialog #why", "")
	g.Judge("de-details")
	g.shut()
	rig.Must(t, g.Click("#chat-marks"))
	g.tap("Ablehnen und verlassen")
	g.Shows("#chat-list", "carol")
	g.Lacks("#chat-list", "Convoy")
	bob.Until("alice left", "group", "show", "Convoy")
}
