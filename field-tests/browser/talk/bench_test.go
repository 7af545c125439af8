package talk

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"

	"outrider/field-tests/browser"
	"outrider/field-tests/browser/rig"
	"outrider/field-tests/find"
	"outrider/node/api/wire"
	"outrider/node/chat"
)

var (
	long   = flag.Int("messages", 100_000, "in the chat of BenchmarkPage/open and /scroll")
	chats  = flag.Int("chats", 200, "in the list of BenchmarkPage/event and /day")
	listed = flag.Int("listed", 500, "chats in the list of BenchmarkPage/list")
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
	b.Run("list", benchList)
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

// Upwards through a long chat.
func benchScroll(b *testing.B) {
	p, _ := longChat(b)
	p.Shows("#messages .message", "#")
	var got []float64
	for b.Loop() {
		got = p.fling(scroller, "#messages", -100)
	}
	reportFrames(b, got)
}

// fling scrolls six hundred frames by px each, as a thumb that keeps flinging. It returns the frames
// at p95 and worst, and the most rows that the list had.
func (p phone) fling(scroller, list string, px int) []float64 {
	return rig.Eval[[]float64](p.Screen, fmt.Sprintf(`(async () => {
		const frames = [];
		let most = 0;
		for (let last = await new Promise(requestAnimationFrame); frames.length < 600;) {
			%s.scrollTop += %d;
			frames.push(-last + (last = await new Promise(requestAnimationFrame)));
			most = Math.max(most, document.querySelector(%q).childElementCount);
		}
		frames.sort((x, y) => x - y);
		return [frames[570], frames[599], most];
	})()`, scroller, px, list))
}

func reportFrames(b *testing.B, got []float64) {
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(got[0], "ms/frame-p95")
	b.ReportMetric(got[1], "ms/frame-worst")
	b.ReportMetric(got[2], "rows")
}

// shared is how many of the groups have bob in them.
const shared = chat.MaxRoomsOfOne

func (c caller) sendIn(group int, text string) {
	c.TB.Helper()
	rig.Must(c.TB, c.API.Do(c.Ctx, "POST", "/v1/messages", map[string]string{"in": fmt.Sprint("group:Group ", group), "text": text}, nil))
}

// manyChats is alice's desk with n chats in the list, most of them groups, and bob, who writes.
func manyChats(b *testing.B, n int) (p phone, bob caller) {
	a, other := rig.Two(b)
	dora := a // is in the groups that bob is not in, and away
	dora.User = "dora"
	rig.Must(b, a.HostUser(a.Ctx, dora.User))
	call(dora).Poll("her keys", func() (bool, error) {
		out, err := other.CLI(a.Ctx, "", "--json", "user", "list")
		return strings.Count(out, `"has_keys":true`) == 3, err
	})
	rig.Must(b, dora.API.Do(a.Ctx, "DELETE", "/v1/session", nil, nil))
	a.Ctx, other.Ctx = b.Context(), b.Context() // longer than a test may take
	alice, bob := call(a), call(other)
	for i := range n - 1 { // hers: nobody takes more than chat.MaxRoomsOfOne groups from another
		group := wire.NewRoom{RoomSettings: wire.RoomSettings{Title: new(fmt.Sprint("Group ", i))}, Group: true, Members: []string{dora.User}}
		if i < shared {
			group.Members = []string{"bob"}
		}
		rig.Must(b, alice.API.Do(alice.Ctx, "POST", "/v1/rooms", group, nil))
		alice.sendIn(i, find.Text(i))
	}
	bob.send("alice", "first")
	alice.Poll("bob's receipts, which are events too", func() (bool, error) {
		var all wire.Conversations
		err := alice.API.Do(alice.Ctx, "GET", "/v1/conversations", nil, &all)
		has := slices.DeleteFunc(all.Conversations, func(c wire.Conversation) bool { return c.Last == nil || c.Last.State != "delivered" })
		return len(has) > min(n-1, shared), err
	})
	p = phone{alice.Page(browser.PageOptions{Script: streamed})}
	p.Must(p.OpenChat("bob"))
	p.Must(p.WaitMessage("first"))
	return p, bob
}

// bytes are those of the API. The page's own files may still be coming.
func (p phone) bytes() (n int64) {
	for _, r := range p.Requests() {
		if strings.Contains(r.URL, "/v1/") {
			n += r.Bytes
		}
	}
	return n + rig.Eval[int64](p.Screen, `window.streamed`)
}

// What the page receives for a message in a chat that is not open.
func benchEvent(b *testing.B) {
	p, bob := manyChats(b, *chats)
	p.Must(p.OpenChat("Group 0"))
	p.Lacks("#chat-list [aria-current].unread", "")
	before := p.bytes()
	for i := 0; b.Loop(); i++ {
		text := "new " + find.Text(i)
		bob.send("alice", text)
		p.Shows("#chat-list", text)
	}
	b.ReportMetric(float64(p.bytes()-before)/float64(b.N), "B/event")
	before = p.bytes()
	bob.Run("group", "create", "Late", "alice")
	p.Shows("#chat-list", "Late")
	b.ReportMetric(float64(p.bytes()-before), "B/new-group")
}

// The list from its first row to its last, and the time from a reload to its first rows.
func benchList(b *testing.B) {
	p, _ := manyChats(b, *listed)
	p.Must(p.Go("#/chats"))
	var got []float64
	for b.Loop() {
		p.Reload()
		p.Shows("#chat-list", "bob")
		b.ReportMetric(rig.Eval[float64](p.Screen, `performance.now()`), "ms/reload")
		got = p.fling(`document.querySelector('.list-body')`, "#chat-list", 100)
	}
	if int(got[2]) < *listed {
		b.Errorf("the list has %v rows", got[2])
	}
	reportFrames(b, got)
}

// The heap and the document of a page that stays open for a day's messages, half of them in the open chat.
func benchDay(b *testing.B) {
	p, bob := manyChats(b, *chats)
	heap := func() float64 {
		return rig.Eval[float64](p.Screen, `gc({ execution: 'async', type: 'major' }).then(() => performance.memory.usedJSHeapSize / 1e6)`)
	}
	before := heap()
	for day := 0; b.Loop(); day++ {
		for i := range *perDay / 2 {
			bob.sendIn(i%min(*chats-1, shared), find.Text(i))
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
