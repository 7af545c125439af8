package talk

import (
	"slices"
	"testing"

	"outrider/field-tests/browser"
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

// swipe reports whether a reply has begun. On a busy machine the message can move before
// the finger lands, or the finger rests so long that it opens the menu.
func (p phone) swipe(text string, by float64) bool {
	p.TB.Helper()
	at := rig.Eval[browser.Point](p.Screen, `((r) => ({ X: r.x + 20, Y: r.y + r.height / 2 }))(`+rig.Visible("#messages .text", text)+`.getBoundingClientRect())`)
	p.Must(p.Touch([]browser.Point{at, {X: at.X + by/2, Y: at.Y}, {X: at.X + by, Y: at.Y}}))
	return rig.Eval[bool](p.Screen, `new Promise(requestAnimationFrame).then(() => {
		const menu = document.querySelector('.message-menu');
		menu?.close();
		return !menu && !!`+rig.Visible("#compose-reply", "")+`;
	})`)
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

	alice.Poll("a swipe", func() (bool, error) { return p.swipe(where, 120), nil })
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
}
