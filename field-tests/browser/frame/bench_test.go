package frame

import (
	"io"
	"net"
	"net/url"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"outrider/field-tests/browser"
	"outrider/field-tests/browser/rig"
	"outrider/field-tests/scenario"
)

// A meter stands between a browser and a page and counts the bytes of both ways.
type meter struct {
	url   string
	bytes atomic.Int64
}

func (m *meter) Write(p []byte) (int, error) {
	m.bytes.Add(int64(len(p)))
	return len(p), nil
}

func newMeter(tb testing.TB, page string) *meter {
	tb.Helper()
	node, err := url.Parse(page)
	rig.Must(tb, err)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	rig.Must(tb, err)
	m := &meter{url: node.Scheme + "://" + l.Addr().String() + "/"}
	pass := func(to, from net.Conn) {
		_, _ = io.Copy(io.MultiWriter(m, to), from) // until either end goes
		to.Close()
	}
	var accepting sync.WaitGroup
	accepting.Go(func() {
		for in, err := l.Accept(); err == nil; in, err = l.Accept() {
			out, err := net.Dial("tcp", node.Host)
			if err != nil {
				in.Close()
				continue
			}
			go pass(in, out)
			go pass(out, in)
		}
	})
	tb.Cleanup(func() { l.Close(); accepting.Wait() })
	return m
}

// firstVisit is that of a browser that has nothing of the page: the bytes and the time until the
// login can be used, until the chats are listed, and until one is open. Typing is not in the times.
func firstVisit(b *testing.B, alice rig.Person, slow bool) {
	var bytes [3]int64
	var took [3]time.Duration
	for b.Loop() {
		m, s := newMeter(b, alice.PageURL()), rig.Window(b, browser.PageOptions{Width: 360, Height: 740, Mobile: true})
		if slow {
			s.Must(s.Throttle())
		}
		began := time.Now()
		for i, step := range []func(){
			func() { s.Must(s.Open(m.url)) },
			func() { s.Must(s.Login(alice.User, scenario.UserPassword)); s.Shows("#chat-list a", "bob") },
			func() { s.Tap("#chat-list a", "bob"); s.Must(s.WaitMessage("message 19")) },
		} {
			step()
			bytes[i] += m.bytes.Load()
			took[i] += time.Since(began)
		}
		_, err := s.Visit("about:blank") // it takes no more of the processor
		s.Must(err)
	}
	b.ReportMetric(0, "ns/op")
	for i, name := range []string{"login", "list", "chat"} {
		b.ReportMetric(float64(bytes[i])/float64(b.N), name+"-B")
		b.ReportMetric(took[i].Seconds()/float64(b.N), name+"-s")
	}
}

// Run it with -benchtime 1x.
func BenchmarkPage(b *testing.B) {
	alice, bob := rig.Two(b)
	for i := range 20 {
		bob.Run("send", "alice", "message "+strconv.Itoa(i))
	}
	alice.Has("bob", "message 19")
	b.Run("first", func(b *testing.B) {
		b.Run("desk", func(b *testing.B) { firstVisit(b, alice, false) })
		b.Run("phone", func(b *testing.B) { firstVisit(b, alice, true) })
	})
	b.Run("idle", func(b *testing.B) {
		m, s := newMeter(b, alice.PageURL()), rig.Window(b, browser.PageOptions{Width: 360, Height: 740, Mobile: true})
		s.Must(s.Open(m.url))
		s.Must(s.Login(alice.User, scenario.UserPassword))
		s.Must(s.OpenChat("bob"))
		for before := int64(-1); before != m.bytes.Load(); { // until all is fetched that the page keeps
			before = m.bytes.Load()
			<-time.After(3 * time.Second)
		}
		before := m.bytes.Load()
		for b.Loop() {
			<-time.After(time.Minute) // what is measured
		}
		b.ReportMetric(0, "ns/op")
		b.ReportMetric(float64(m.bytes.Load()-before)/float64(b.N), "B/min")
	})
}
