package talk

import (
	"slices"
	"strings"
	"testing"

	"outrider/field-tests/browser/rig"
	"outrider/node/api/wire"
)

// pasteCells pastes as a spreadsheet does: a text, and a picture of it.
const pasteCells = `(async () => {
	const canvas = new OffscreenCanvas(80, 60), clipboardData = new DataTransfer();
	canvas.getContext('2d').fillRect(0, 0, 40, 60);
	clipboardData.setData('text/plain', 'fuel\t40');
	clipboardData.items.add(new File([await canvas.convertToBlob()], 'image.png', { type: 'image/png' }));
	return document.querySelector('#compose').dispatchEvent(new ClipboardEvent('paste', { clipboardData, cancelable: true }));
})()`

// leftOf is the JavaScript for where a word of the chat is drawn.
func leftOf(word string) string {
	return `(() => {
		const text = document.evaluate('//*[@id="messages"]//text()[contains(., "` + word + `")]', document).iterateNext(), r = new Range();
		r.setStart(text, text.data.indexOf("` + word + `"));
		r.setEnd(text, r.startOffset + 1);
		return r.getBoundingClientRect().left;
	})()`
}

// swipe sends a finger's events in one task: between separate ones, a busy machine
// could move the message or take the touch for a long press.
func (p phone) swipe(text string) {
	p.TB.Helper()
	action := rig.Eval[string](p.Screen, `((el) => {
		const action = getComputedStyle(el.closest('.message')).touchAction;
		for (const [type, clientX] of [['pointerdown', 20], ['pointermove', 80], ['pointerup', 140]]) {
			el.dispatchEvent(new PointerEvent(type, { clientX, pointerType: 'touch', isPrimary: true, bubbles: true }));
		}
		return action;
	})(`+rig.Visible("#messages .text", text)+`)`)
	if !strings.HasPrefix(action, "pan-y") {
		p.TB.Errorf("with touch-action %q the browser keeps a swipe for itself", action)
	}
}

func TestWritingOnATouchScreen(t *testing.T) {
	t.Parallel()
	alice, b := rig.Two(t)
	bob := call(b)
	received := func(text string) wire.Message {
		id, all := bob.Has("alice", text), bob.messages("alice")
		return all[slices.IndexFunc(all, func(m wire.Message) bool { return m.ID == id })]
	}
	p := phone{alice.Phone()}
	p.Must(p.Touchscreen())
	p.Tap("#new-chat", "")
	p.Shows("#new-chat-people", "bob")
	p.Judge("new-chat")
	p.Tap("#new-chat-people a", "bob")
	p.Must(p.WaitKept())

	const where = "الموقع 1234 5678"
	bob.send("alice", where)
	p.Must(p.WaitMessage(where))
	if !rig.Eval[bool](p.Screen, leftOf("1234")+"<"+leftOf("5678")) {
		t.Error("the halves of a grid are swapped")
	}

	p.swipe(where)
	p.Shows("#compose-reply", "1234 5678")
	p.Must(p.Press(" MEDEVAC\rgrid 84570 48840\r\rkey _k7Qp9_ "))
	p.Tap("#compose-plus", "")
	p.Tap(".choice-key", "FLASH")
	p.Tap(`.send[type="submit"]`, "")
	if m := received(" MEDEVAC\ngrid 84570 48840\n\nkey _k7Qp9_ "); m.Precedence != "flash" || m.ReplyTo == nil || m.ReplyTo.Text != where {
		t.Errorf("the request arrived as %+v", m)
	}

	p.Tap("#compose-plus", "")
	p.Tap(".choice-key", "PRIORITY")
	p.Tap("#compose-timers", "")
	p.Tap(`[name="burn"][value="3600"]`, "")
	rig.Eval[bool](p.Screen, pasteCells)
	p.Tap("#photo-send", "")
	p.Shows(".captioned + .caption", "fuel\t40")
	p.Judge("caption")
	bob.Poll("the photo and its caption", func() (bool, error) { return len(bob.messages("alice")) == 4, nil })
	for _, m := range bob.messages("alice")[2:] {
		if m.Precedence != "priority" || m.BurnS != 3600 {
			t.Errorf("the options are missing from %+v", m)
		}
	}
	p.Lacks(".compose-chips", "")

	p.Must(p.Go("#/chats"))
	p.Must(p.Fill("#search", "8457048840"))
	p.Shows("#found mark", "84570 48840")
	bob.send("alice", "take the **northern** ford")
	p.Must(p.Fill("#search", "northern"))
	p.Shows("#found", "take the northern ford")
}
