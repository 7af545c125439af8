package keep

import (
	"testing"

	"outrider/field-tests/browser/rig"
)

func TestAnOrderFromTheOutboxSaysWhenItWasWritten(t *testing.T) {
	t.Parallel()
	alice, bob := rig.Two(t)
	net := newWiFi(alice)
	writer, reader := phone(alice, net.URL, "bob"), phone(bob, newWiFi(bob).URL, "alice")
	reader.Must(reader.Go("#/chats"))
	writer.Tap("#compose-plus", "")
	writer.Tap(".choice-key", "IMMEDIATE")
	net.leave()
	write(writer, "#compose", "Two vehicles crossing the bridge now")
	writer.Shows(".waits", "Waiting for the node")
	rig.Eval[bool](writer, `((now) => { Date.now = () => now() + 425000; return true; })(Date.now)`)
	net.back()

	const note = "written 7"
	reader.Shows("#alert-open .age-note", note)
	reader.Judge("late-banner")
	reader.Tap("#alert-open", "")
	reader.Shows(".bubble .age-note", note)
	reader.Judge("late-chat")
	bob.Until("(written 7 min ago) Two vehicles", "inbox", "list", "alice")
}
