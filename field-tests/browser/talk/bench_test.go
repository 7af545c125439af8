package talk

import (
	"flag"
	"fmt"
	"strings"
	"testing"

	"outrider/field-tests/browser"
	"outrider/field-tests/browser/rig"
	"outrider/field-tests/find"
)

var (
	long   = flag.Int("messages", 100_000, "in the chat of BenchmarkPage/open and /scroll")
	chats  = flag.Int("chats", 200, "in the list of BenchmarkPage/event and /day")
	perDay = flag.Int("day", 3000, "messages that BenchmarkPage/day replays")
)

// streamed counts the bytes of the stream of events, which no request's size tells while it lasts.
const streamed = `window.streamed = 0;
	window.fetch = ((real) => async (...args) => {
		const r = await real(...args);
		if (!r.url.endsWith('/v1/events')) return r;
		const count = new TransformStream({ transform(piece, out) { window.streamed += piece.length; out.enqueue(piece); } });
		return new Response(r.body.pipeThrough(count), r);
	})(window.fetch);`

func BenchmarkPage(b *testing.B) {
	b.Run("open", benchOpen)
	b.Run("scroll", benchScroll)
	b.Run("event", benchEvent)
	b.Run("day", benchDay)
}

// longChat is alice's phone at the list, with a long chat with bob in it.
func longChat(b *testing.B) (p phone, address string) {
	a, bob := rig.Two(b)
	a.Ctx = b.Context() // longer than a test may take
	alice := call(a)
	m := alice.send("bob", "first")
	bob.Has("alice", "first")
	rig.Must(b, alice.Stop())
	rig.Must(b, find.Seed(b.Context(), alice.Box, m.From.ID, m.To.ID, *long, 0))
	rig.Must(b, alice.Up(alice.Ctx))
	p = phone{alice.Phone()}
	p.Must(p.OpenChat("bob")) // its modules are here from now on
	return p, "#/chats/c/" + m.Conversation
}

// From the touch to the frame that has the messages, of a chat that the page does not hold.
func benchOpen(b *testing.B) {
	p, address := longChat(b)
	var ms float64
	for b.Loop() {
		p.Must(p.Go("#/chats"))
		p.Reload()
		p.Shows("#chat-list", "bob")
		p.Must(p.Wait("the modules", `document.querySelector('#talk-styles')?.sheet`))
		ms += rig.Eval[float64](p.Screen, `(async () => {
			const began = performance.now();
			location.hash = '`+address+`';
			while (!document.querySelector('#messages .message')) await new Promise(requestAnimationFrame);
			await new Promise((done) => setTimeout(done));
			return performance.now() - began;
		})()`)
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(ms/float64(b.N), "ms/open")
}

// Six hundred frames upwards at 100 px each, as a thumb that keeps flinging.
func benchScroll(b *testing.B) {
	p, _ := longChat(b)
	p.Shows("#messages .message", "#")
	var got []float64
	for b.Loop() {
		got = rig.Eval[[]float64](p.Screen, `(async () => {
			const frames = [];
			let most = 0;
			for (let last = await new Promise(requestAnimationFrame); frames.length < 600;) {
				`+scroller+`.scrollTop -= 100;
				frames.push(-last + (last = await new Promise(requestAnimationFrame)));
				most = Math.max(most, document.querySelector('#messages').childElementCount);
			}
			frames.sort((x, y) => x - y);
			return [frames[570], frames[599], most];
		})()`)
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(got[0], "ms/frame-p95")
	b.ReportMetric(got[1], "ms/frame-worst")
	b.ReportMetric(got[2], "rows")
}

// manyChats is alice's desk with many groups in the list, and bob, who writes.
func manyChats(b *testing.B) (p phone, bob caller) {
	alice, other := rig.Two(b)
	alice.Ctx, other.Ctx = b.Context(), b.Context() // longer than a test may take
	for i := range *chats - 1 {
		name := fmt.Sprint("Group ", i)
		other.Run("group", "create", name, "alice")
		other.Run("send", "group:"+name, find.Text(i))
	}
	bob = call(other)
	bob.send("alice", "first")
	watcher := call(alice)
	watcher.Poll("all chats", func() (bool, error) {
		out, err := alice.CLI(alice.Ctx, "", "--json", "--rooms", "inbox", "list")
		return strings.Count(out, `"text":`) >= *chats, err
	})
	p = phone{alice.Page(browser.PageOptions{Script: streamed})}
	p.Must(p.OpenChat("bob"))
	p.Must(p.WaitMessage("first"))
	return p, bob
}

func (p phone) bytes() (n int64) {
	for _, r := range p.Requests() {
		n += r.Bytes
	}
	return n + rig.Eval[int64](p.Screen, `window.streamed`)
}

// What the page receives for a message in a chat that is not open.
func benchEvent(b *testing.B) {
	p, bob := manyChats(b)
	p.Must(p.OpenChat("Group 0"))
	p.Lacks("#chat-list [aria-current].unread", "")
	before := p.bytes()
	for i := 0; b.Loop(); i++ {
		text := "new " + find.Text(i)
		bob.send("alice", text)
		p.Shows("#chat-list", text)
	}
	b.ReportMetric(float64(p.bytes()-before)/float64(b.N), "B/event")
}

// The heap and the document of a page that stays open for a day's messages, half of them in the open chat.
func benchDay(b *testing.B) {
	p, bob := manyChats(b)
	heap := func() float64 {
		return rig.Eval[float64](p.Screen, `gc({ execution: 'async', type: 'major' }).then(() => performance.memory.usedJSHeapSize / 1e6)`)
	}
	before := heap()
	for day := 0; b.Loop(); day++ {
		for i := range *perDay / 2 {
			rig.Must(b, bob.API.Do(bob.Ctx, "POST", "/v1/messages", map[string]string{"in": fmt.Sprint("group:Group ", i%(*chats-1)), "text": find.Text(i)}, nil))
			bob.send("alice", find.Text(i))
		}
		last := fmt.Sprint("the end of day ", day)
		bob.send("alice", last)
		bob.Poll(last, func() (bool, error) { return browser.Eval[bool](p.Page, "!!"+rig.Visible("#messages .text", last)) })
	}
	b.ReportMetric(before, "MB/before")
	b.ReportMetric(heap(), "MB/after")
	b.ReportMetric(rig.Eval[float64](p.Screen, `document.querySelectorAll('*').length`), "elements")
}
