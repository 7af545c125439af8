package browser

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"outrider/field-tests/browser/fakeapi"
	"outrider/field-tests/wait"
	"outrider/node/api/wire"
)

// What needs times or numbers that real nodes do not make in a moment. The tasks themselves are in talk/.

const atEnd = `((s) => s.scrollHeight - s.scrollTop - s.clientHeight < 5)(document.querySelector('.scroller'))`

func wasRead(m *fakeapi.Message) { m.State, m.Unread = "read", false }

func longChat(t *testing.T, n int) (*stage, fakeapi.Person) {
	var c fakeapi.Person
	st := in(t, PageOptions{}, func(s *fakeapi.Server) {
		c = s.AddUser("Charlie", true, 1)
		for i := range n {
			s.Receive(c, fmt.Sprintf("message %d", i), wasRead)
		}
	})
	st.must(st.OpenChat("Charlie"))
	st.must(st.WaitMessage(fmt.Sprintf("message %d", n-1)))
	st.must(st.Wait("the end", atEnd))
	return st, c
}

// Somebody who reads further up is not torn away by what comes below or above.
func TestNewMessageDoesNotMoveReader(t *testing.T) {
	t.Parallel()
	st, c := longChat(t, 45)
	top := messageElement("message 20", false) + `.getBoundingClientRect().top`
	was := eval[float64](st, messageElement("message 20", false)+`.scrollIntoView(), `+top)
	st.s.Receive(c, "the newest", nil)
	st.s.Receive(c, "a late one", func(m *fakeapi.Message) { m.Place = afterFirst })
	st.must(st.WaitText("1 new message"))
	st.must(st.WaitMessage("a late one"))
	if is := eval[float64](st, top); is < was-1 || is > was+1 {
		t.Errorf("what was being read moved from %v to %v", was, is)
	}
	st.must(st.ClickText("1 new message"))
	st.must(st.Wait("the end", atEnd))
	st.must(st.ClickText("1 unread above"))
	wait.Until(t, "the late one read", func() bool { return last(st).State == "read" })
}

// afterFirst is a place behind the stand-in's first message.
const afterFirst = "0000000000000011"

// The button would otherwise cover the last message, with nowhere left to scroll.
func TestAViewThatGrowsToTheEndHidesTheButton(t *testing.T) {
	t.Parallel()
	st, _ := longChat(t, 40)
	const scroller, hidden = `document.querySelector('.scroller')`, `document.querySelector('#to-end').hidden`
	st.must(st.Wait("the button", `((s) => { s.scrollTop = s.scrollHeight - s.clientHeight - 60; return !`+hidden+`; })(`+scroller+`)`))
	eval[bool](st, scroller+`.style.marginBottom = '-50px', true`)
	st.must(st.Wait("no button", hidden))
}

func TestOlderMessagesComeWhenTheNodeIsBack(t *testing.T) {
	t.Parallel()
	st, _ := longChat(t, 95)
	call := "GET /v1/conversations/" + last(st).Conversation + "/messages"
	st.s.Fail(call, 503, "something_new", "The mast has fallen", "")
	eval[bool](st, `document.querySelector('.scroller').scrollTop = 0, true`)
	st.must(st.WaitText("The mast has fallen"))
	st.s.Fail(call, 0, "", "", "")
	st.must(st.ClickText("Try again"))
	st.must(st.WaitMessage("message 0"))
	for i, text := range eval[[]string](st, `[...document.querySelectorAll('#messages .text')].map((e) => e.textContent)`) {
		if text != fmt.Sprintf("message %d", i) {
			t.Fatalf("message %d is %q", i, text)
		}
	}
}

func TestLastLineSaysWhatIsNotPlain(t *testing.T) {
	t.Parallel()
	st, c := withCharlie(t, PageOptions{})
	noon := time.Now().Add(-48 * time.Hour).Truncate(time.Hour)
	at := func(sent, took time.Duration, more ...func(*fakeapi.Message)) func(*fakeapi.Message) {
		return func(m *fakeapi.Message) {
			m.Sent, m.Received = wire.At(noon.Add(sent)), wire.At(noon.Add(sent+took))
			for _, f := range more {
				f(m)
			}
		}
	}
	state := func(s string) func(*fakeapi.Message) { return func(m *fakeapi.Message) { m.State = s } }
	st.s.Receive(c, "one", at(0, time.Second, wasRead))
	st.s.Receive(c, "two", at(30*time.Second, time.Second, wasRead))
	st.s.Receive(c, "late", at(time.Minute, 7*time.Minute, wasRead))
	st.s.Sent(c, "three", at(2*time.Minute, 0, state("read")))
	st.s.Sent(c, "four", at(2*time.Minute, 0, state("read")))
	st.s.Sent(c, "five", at(2*time.Minute, 0, state("failed")))
	st.s.Sent(c, "short", at(3*time.Minute, 0, func(m *fakeapi.Message) { m.Expires = wire.At(time.Now().Add(5 * time.Hour)) }))
	st.must(st.WaitMessage("short"))
	got := eval[[]string](st, `[...document.querySelectorAll('#messages .meta')].map((e) => e.offsetWidth <= 1 ? '' :
		['late', 'expiry', 'state'].filter((c) => e.querySelector('.' + c)).concat('time').join(' '))`)
	if want := []string{"", "time", "late time", "", "state time", "state time", "expiry state time"}; !slices.Equal(got, want) {
		t.Errorf("the last lines have %q, want %q", got, want)
	}
	came := eval[string](st, fmt.Sprintf(`new Date(%d).toTimeString().slice(0, 5)`, noon.Add(8*time.Minute).UnixMilli()))
	st.must(st.WaitText("came " + came))
}

func TestListOf500Chats(t *testing.T) {
	t.Parallel()
	var people []fakeapi.Person
	st := in(t, PageOptions{}, func(s *fakeapi.Server) {
		for i := range 500 {
			people = append(people, s.AddUser(fmt.Sprintf("unit-%03d", i), true, 1))
			s.Receive(people[i], "here", func(m *fakeapi.Message) { m.Sent = wire.At(m.Sent.Add(-time.Duration(i+1) * time.Minute)) })
		}
	})
	const rows = `document.querySelectorAll('#chat-list .row')`
	st.must(st.Wait("the first rows only", rows+`.length === 50`))
	st.must(st.Wait("all rows", `(`+rows+`[`+rows+`.length - 1].scrollIntoView(), `+rows+`.length === 500)`))
	eval[bool](st, rows+`.forEach((e) => { e.old = true; }), true`)
	st.s.Receive(people[499], "on top", nil)
	st.must(st.Wait("the newest first", rows+`[0].textContent.includes('on top') && document.title.startsWith('(501)')`))
	if n := eval[int](st, `[...`+rows+`].filter((e) => !e.old).length`); n != 1 {
		t.Errorf("one message made %d rows anew", n)
	}
}

func TestWhatWaitsForKeysIsNotCalledStuck(t *testing.T) {
	t.Parallel()
	st := in(t, PageOptions{}, func(s *fakeapi.Server) {
		c := s.AddUser("Haas", false, 1)
		for range 30 {
			s.Sent(c, "waits", func(m *fakeapi.Message) { m.State = "waiting-for-keys" })
		}
	})
	st.must(st.WaitText("30 messages wait for keys and are sent automatically"))
	st.s.Sent(st.s.AddUser("Charlie", true, 1), "does not go", func(m *fakeapi.Message) { m.State = "failed" })
	st.must(st.WaitText("1 message is stuck"))
	st.must(st.Click("#failures-bar"))
	st.must(st.ClickText("Dismiss all 30 waiting for keys"))
	st.must(st.WaitText("1 of 1"))
	st.must(st.WaitText("does not go"))
}

func TestExcerptMarksWhatWasSought(t *testing.T) {
	t.Parallel()
	failures(open(t), `const { excerpt } = `+module("talk/search.mjs")+`; const wrong = [];
		for (const [text, words, want] of [
			['Zur Brücke, dann BRUCKE', ['brucke'], 'Zur [Brücke], dann [BRUCKE]'], ['Zoe\u0308 da', ['zoe'], '[Zoe\u0308] da'], ['😀 ﬁle', ['fi', ''], '😀 [ﬁ]le'],
			['x'.repeat(100) + ' ford', ['ford'], '…' + 'x'.repeat(23) + ' [ford]'], ['y'.repeat(200), ['no'], 'y'.repeat(140) + '…'],
			['<b>a\u202eb', ['<b>'], '[<b>]a‹U+202E›b'],
		]) {
			const got = excerpt(text, words).map((p) => (typeof p === 'string' ? p : '[' + p.textContent + ']')).join('');
			if (got !== want) wrong.push(got + ', want ' + want);
		}
		return wrong;`)
}

// What was typed or sent to somebody new is not out of sight when their chat is left.
func TestListShowsWhatTheNodeDoesNotHave(t *testing.T) {
	t.Parallel()
	st, _ := withCharlie(t, PageOptions{})
	st.must(st.WaitKept())
	st.must(st.Fill("#compose", "half a thought"))
	st.must(st.Go("#/chats"))
	row := plainText(`document.querySelector('#chat-list .row')`)
	st.must(st.Wait("the draft", `/Charlie\s+Draft:\s+half a thought/.test(`+row+`)`))
	st.must(st.Click("#chat-list .row"))
	st.must(st.Focus("#compose"))
	st.s.Stop()
	st.must(st.Press("\r"))
	st.must(st.Wait("what waits", row+`.includes('1 not sent')`))
	st.s.Start()
	st.must(st.Wait("the message alone", row+`.includes('You: half a thought') && !document.querySelector('#chat-list .unsent')`))
}
