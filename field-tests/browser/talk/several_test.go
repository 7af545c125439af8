package talk

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"outrider/field-tests/browser"
	"outrider/field-tests/browser/rig"
)

var desk = browser.PageOptions{Width: 1440, Height: 900, Light: true}

// catchCopies takes the clipboard away, as a page on http: has none, and notes what the old command copies.
func (p phone) catchCopies() {
	rig.Eval[bool](p.Screen, `Object.defineProperty(navigator, 'clipboard', { value: undefined }),
		document.addEventListener('copy', (e) => { window.copied = e.target.value; }), true`)
	p.Must(p.Press("\t")) // a browser copies only after an input of a person
}

func (p phone) copied() string {
	p.TB.Helper()
	p.Must(p.Wait("something copied", `window.copied`))
	return strings.NewReplacer("\u2068", "", "\u2069", "").Replace(rig.Eval[string](p.Screen, `((s) => (window.copied = '', s))(window.copied)`))
}

// lists counts the requests for lists that events could cause.
func (p phone) lists() (n int) {
	list := regexp.MustCompile(`/v1/(conversations|failures|files)(\?|$)|/messages\?`)
	for _, r := range p.Requests() {
		if r.Method == "GET" && list.MatchString(r.URL) {
			n++
		}
	}
	return n
}

func TestSeveralMessagesAndTheWholeChat(t *testing.T) {
	t.Parallel()
	a, b := rig.Two(t)
	alice, bob := call(a), call(b)
	bob.Run("group", "create", "Convoy", "alice")
	bob.Run("send", convoy, "fuel at six")
	alice.Has(convoy, "fuel at six")
	bob.send("alice", "The bridge is down.")
	alice.Has("bob", "The bridge is down.")
	p := phone{alice.Phone()}
	p.Must(p.OpenChat("bob"))
	alice.hasUnread("bob", 0)
	p.Shows(".chat-head .back", "1 unread message")

	p.Must(p.WaitStored())
	before := p.lists()
	bob.send("alice", "Use the ford 300 m north of it. The water is knee deep, the ground is firm.")
	bob.send("alice", "Over")
	p.Must(p.WaitMessage("Over"))
	p.Must(p.Send("Wilco"))
	bob.Run("message", "reply", bob.Has("alice", "Wilco"), "Thanks")
	bob.Run("send", convoy, "fuel at seven")
	p.Shows(".chat-head .back", "2 unread messages")
	p.Must(p.WaitMessage("Thanks"))
	alice.hasUnread("bob", 0)
	p.Judge("chat")
	if n := p.lists() - before; n != 0 {
		t.Errorf("events made the page ask for %d lists", n)
	}
	p.Must(p.Click("#messages .quote"))
	p.Shows("#messages .sought .text", "Wilco")

	p.catchCopies()
	p.open("Use the ford")
	p.Judge("message")
	p.tap("Select")
	p.Tap("#messages .text", "The bridge is down.")
	p.Shows("#selected", "2 selected")
	p.Lacks("dialog", "")
	p.Judge("select")
	p.Must(p.Press("\t"))
	p.Must(p.Click("#selected-copy"))
	if got := p.copied(); !regexp.MustCompile(`^\[.+\] bob: The bridge is down\.\n\[.+\] bob: Use the ford .* firm\.$`).MatchString(got) {
		t.Errorf("copied %q", got)
	}
	p.Must(p.Click("#selected-forward"))
	p.Tap("#forward-list label", "Convoy")
	p.Judge("forward")
	p.Must(p.Click("#forward-send"))
	p.Shows("#chat h1", "Convoy")
	p.Shows("#messages .own", "Use the ford")
	bob.Until("Use the ford", "inbox", "list", convoy)
	if got := texts(bob.messages("Convoy"), nil); len(got) != 4 || got[2] != "The bridge is down." {
		t.Errorf("the group has %q", got)
	}
	alice.hasUnread("Convoy", 0)
	p.Judge("group")

	p.Must(p.OpenChat("bob"))
	p.Must(p.WaitMessage("Over"))
	p.menu("select")
	p.Tap("#messages .text", "Over")
	p.Tap("#messages .text", "Thanks")
	p.Must(p.Click("#selected-bin"))
	p.tap("Yes, delete them")
	p.Lacks("#selected", "")
	p.Shows("#compose", "")
	p.Lacks("#messages", "Over")
	if got := texts(alice.messages("bob"), nil); len(got) != 3 || slices.Contains(got, "Thanks") {
		t.Errorf("after deleting the node has %q", got)
	}

	p.menu("export")
	p.Judge("export")
	for _, format := range []string{"html", "txt", "json"} {
		got := rig.Eval[string](p.Screen, `fetch(document.querySelector('a[download]#export-`+format+`').href).then((r) => r.text())`)
		if !strings.Contains(got, "The bridge is down.") || strings.Contains(got, "fuel") {
			t.Errorf("the export as %s is %s", format, got)
		}
	}
	p.shut()

	p.Must(p.Fill("#compose", "half a thought"))
	p.Must(p.Click("#chat-marks"))
	p.Shows("#menu-unread", "")
	p.Judge("menu")
	p.Must(p.Click("#menu-unread"))
	p.Shows("#chat-list .unread", "Draft:half a thoughtmarked as unread")
	p.Shows("#nav-badge", "1")
	p.Judge("draft")
	p.Must(p.OpenChat("bob"))
	alice.Poll("the mark gone", func() (bool, error) { return !alice.row("bob").MarkedUnread, nil })

	p.Must(p.WaitState("Wilco", "delivered"))
	p.menu("empty")
	p.tap("Yes, empty it")
	p.Shows(".chat-note", "No messages with bob yet")
	p.Judge("emptied")
	if here, there := alice.messages("bob"), bob.messages("alice"); len(here) != 0 || len(there) != 5 {
		t.Errorf("alice has %d messages, bob %d", len(here), len(there))
	}

	p.Must(p.Go("#/chats"))
	p.Must(p.Click("#marked"))
	p.Must(p.Click("#notes"))
	p.Shows("#chat h1", "Notes to self")
	p.Must(p.Send("frequency 3"))
	p.Judge("notes")
	p.Reload()
	p.Must(p.WaitMessage("frequency 3"))
	p.Must(p.Go("#/chats"))
	p.Shows("#chat-list li:first-child", "Notes to self")
	p.Lacks("#nav-badge", "")
}
