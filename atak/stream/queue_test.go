package stream

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"outrider/atak/cot"
	"outrider/atak/tak"
)

// A sip reads so many bytes a second.
type sip struct {
	net.Conn
	rate int
}

func (s sip) Read(b []byte) (int, error) {
	n, err := s.Conn.Read(b[:min(len(b), s.rate)])
	time.Sleep(time.Duration(n) * time.Second / time.Duration(s.rate))
	return n, err
}

// reading returns a queue whose reader takes so many bytes a second, and a function
// that waits for the reader to be through and returns what it has read.
func reading(t *testing.T, losses *Losses, rate int) (*Queue, func() []cot.Event) {
	near, far := net.Pipe()
	var q *Queue
	q = NewQueue(losses, func(text string) { q.Put(Notice(text)) })
	ctx, stop := context.WithCancel(t.Context())
	go func() {
		defer near.Close()
		if err := q.Write(ctx, near); err != nil {
			t.Error(err)
		}
	}()
	read := make(chan []cot.Event)
	go func() {
		var got []cot.Event
		for r := tak.NewReader(sip{far, rate}); ; {
			m, err := r.Next()
			if err != nil {
				read <- got
				return
			}
			e, _, err := Parse(m)
			if err != nil {
				t.Error(err)
			}
			got = append(got, e)
		}
	}()
	return q, func() []cot.Event { time.Sleep(time.Hour); stop(); return <-read }
}

func at(uid string, n int) *Packet {
	e := Now(uid, "a-f-G", time.Minute)
	e.Point.HAE = float64(n)
	return Pack(e)
}

func TestSlowReaderLosesOldPositionsAndNoChat(t *testing.T) {
	for name, things := range map[string]int{"few things often": 20, "more things than places": 3 * MaxQueue} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var losses Losses
				q, through := reading(t, &losses, 2000)
				const n = 3 * MaxQueue
				var want []string
				for i := range n {
					if q.Put(at(strconv.Itoa(i%things), i)) {
						t.Fatal("overflow")
					}
					if i%100 == 0 {
						id := fmt.Sprint("kept", i)
						q.Put(Pack(Now(id, "b-t-f", time.Hour)))
						q.Put(Pack(Now(id, "a-h-G", time.Hour, cot.E("archive"))))
						want = append(want, id, id)
						time.Sleep(time.Second)
					}
				}
				var kept []string
				positions, told, newest := 0, 0, map[float64]bool{}
				for _, e := range through() {
					switch {
					case strings.HasPrefix(e.UID, "kept"):
						kept = append(kept, e.UID)
					case e.Type == "b-t-f":
						var k int
						if _, err := fmt.Sscanf(e.Find("remarks").Text, "Your connection is too slow: %d", &k); err != nil {
							t.Error(err)
						}
						told += k
					default:
						positions++
						newest[e.Point.HAE] = true
					}
				}
				if !slices.Equal(kept, want) {
					t.Errorf("%d of %d chats and markers came, or out of order", len(kept), len(want))
				}
				if shed := n - positions; shed == 0 || told != shed || losses.Of(Position, Slow) != uint64(shed) {
					t.Errorf("%d shed, %d told, counted %v", shed, told, losses.All())
				}
				for i := n - 20; i < n; i++ {
					if !newest[float64(i)] {
						t.Errorf("position %d, the newest of its thing, is missing", i)
					}
				}
			})
		})
	}
}

func TestReaderThatKeepsUpLosesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var losses Losses
		q, through := reading(t, &losses, 10<<20)
		for i := range 2 * MaxQueue {
			if i == MaxQueue {
				q.Put(Switch(at("one", i).Event))
			} else {
				q.Put(at("one", i))
			}
			q.Pace(t.Context())
		}
		got := through()
		for i, e := range got {
			if e.Point.HAE != float64(i) {
				t.Fatalf("position %v came as number %d", e.Point.HAE, i)
			}
		}
		if len(got) != 2*MaxQueue || len(losses.All()) > 0 {
			t.Errorf("%d came, lost %v", len(got), losses.All())
		}
	})
}

func TestQueueFullOfChatsEndsOnce(t *testing.T) {
	large := cot.E("image", "data", strings.Repeat("x", MaxBytes/4-2000))
	for fits, p := range map[int]*Packet{MaxQueue: Pack(Now("c", "b-t-f", time.Hour)), 4: Pack(Now("c", "b-t-f", time.Hour, large))} {
		var losses Losses
		q := NewQueue(&losses, nil)
		for i := range fits + 3 {
			if over := q.Put(p); over != (i == fits) {
				t.Fatalf("event %d of %d that fit: overflow %v", i, fits, over)
			}
		}
		q.Pace(t.Context()) // nobody waits for one that has ended
		if n := losses.Of(Connection, Slow); n != 1 {
			t.Errorf("counted %d", n)
		}
	}
}

func TestWriterOfAByteASecondIsHeard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		defer far.Close()
		p := Notice("slowly")
		go func() {
			for _, c := range slices.Concat(p.document(), p.frame()) {
				time.Sleep(time.Second)
				if _, err := far.Write([]byte{c}); err != nil {
					t.Error(err)
				}
			}
		}()
		r := Patient(near, time.Minute)
		for range 2 {
			m, err := r.Next()
			if e, _, perr := Parse(m); err != nil || perr != nil || e.Find("remarks").Text != "slowly" {
				t.Fatal(err, perr)
			}
		}
		if _, err := r.Next(); err == nil {
			t.Error("silence is waited for without end")
		}
	})
}

func FuzzParse(f *testing.F) {
	f.Add([]byte(`<auth><cot uid="a"/></auth>`), false)
	f.Add(Notice("x").Event.XML(), false)
	f.Add(Notice("x").Event.Proto(), true)
	f.Fuzz(func(t *testing.T, b []byte, proto bool) {
		if e, auth, err := Parse(tak.Message{Proto: proto, Data: b}); err == nil && !auth && e.Check() != nil {
			t.Error("an event that is not valid")
		}
	})
}

func TestWhoDoesNotReadItsAnswersStaysAndGetsTheirNumber(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, through := reading(t, new(Losses), 2000)
		refrain := NewRefrain()
		const n = 3 * MaxQueue
		for range n {
			q.Answer(refrain.Notice("No."))
		}
		if q.Put(Notice("a chat")) {
			t.Fatal("overflow")
		}
		first, told, chats := refrain.ID("No."), 0, 0
		for _, e := range through() {
			k := 1
			if text := e.Find("remarks").Text; text == "a chat" {
				k, chats = 0, chats+1
			} else if _, err := fmt.Sscanf(text, "%d further events", &k); err != nil && text != "No." {
				t.Error(text)
			}
			told += k
		}
		if told != n || chats != 1 || refrain.ID("No.") == first {
			t.Errorf("%d of %d told, %d chats; an hour later the id is %s", told, n, chats, refrain.ID("No."))
		}
	})
}
