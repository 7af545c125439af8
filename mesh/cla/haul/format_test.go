package haul

import (
	"bytes"
	"context"
	"encoding/hex"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh/cla"
	"outrider/mesh/cla/datagram"
	"outrider/mesh/cla/memcla"
	"outrider/mesh/identity"
)

// A far end is played by hand.
type far struct {
	link   *Link
	plain  cla.Link
	seal   datagram.Seal
	number uint64
	got    [][]byte // guarded by link.mu
}

func (f *far) Open(datagram.Link, func([]byte) bool) (datagram.Lane, error) { return f, nil }
func (f *far) Here() (port, index uint16)                                   { return 7412, 0x0102 }
func (f *far) There(_, _ uint16)                                            {}
func (f *far) Close()                                                       {}

func (f *far) Send(sealed []byte) {
	_, content, _ := f.seal.Open(0, sealed)
	f.got = append(f.got, content)
}

func unhex(s string) []byte {
	b, _ := hex.DecodeString(strings.ReplaceAll(s, " ", ""))
	return b
}

func greet(t *testing.T) *far {
	near, plain := memcla.Pipe(identity.NodeID{1}, identity.NodeID{2}, 1, memcla.Options{Class: cla.WiFi, RateBps: 1_000_000})
	f := &far{plain: plain}
	f.link = New(near, f)
	t.Cleanup(func() {
		f.link.Close()
		plain.Close()
		time.Sleep(time.Minute)
	})
	_ = plain.Send(t.Context(), append(unhex("1e 00 1cf4 0009"), f.seal.Offer()...))
	hello, err := plain.Recv(t.Context())
	if err != nil || len(hello) != 38 || !bytes.HasPrefix(hello, unhex("1e 00 1cf4 0102")) {
		t.Fatalf("HELLO %x, %v", hello, err)
	}
	f.seal.Accept(hello[6:])
	return f
}

func (f *far) say(content []byte) {
	f.number++
	f.link.mu.Lock() // Send uses the seal under it
	sealed := f.seal.Seal(nil, f.number, content)
	f.link.mu.Unlock()
	f.link.hear(sealed)
}

func TestAsTheFormatSays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := greet(t)
		f.say(unhex("06 0001 6263")) // the second segment: the rest of a frame
		_ = f.plain.Send(t.Context(), unhex("1e 01 0000 01 03 61"))
		_ = f.plain.Send(t.Context(), []byte("first"))
		for _, want := range []string{"first", "abc"} {
			if got, err := f.link.Recv(t.Context()); string(got) != want {
				t.Errorf("%q, %v", got, err)
			}
		}
		_ = f.link.Send(t.Context(), []byte("de"))
		f.link.mu.Lock()
		defer f.link.mu.Unlock()
		if want := [][]byte{unhex("01 0001 0000 01"), unhex("07 0001 0002 00 0000 00 02 6465")}; !slices.EqualFunc(f.got, want, bytes.Equal) {
			t.Errorf("%x", f.got)
		}
	})
}

func TestDatagramsEndWithTheLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := greet(t)
		f.plain.Close()
		time.Sleep(time.Second)
		f.say(unhex("06 0000 00 01 61"))
		if frame, err := f.link.Recv(t.Context()); err == nil {
			t.Errorf("%q comes after the end", frame)
		}
	})
}

// Whatever a neighbour says, the link neither hangs nor sends without end.
func FuzzNeighbour(f *testing.F) {
	f.Add(unhex("06 0000 00 02 6162"), unhex("01 0001 0001 05"), unhex("01 0001 05 0161"), uint16(10))
	f.Add(unhex("07 0002 0000 7f 0000 ff"), unhex("01 0003 0000 ffff03"), unhex("02"), uint16(900))
	f.Fuzz(func(t *testing.T, one, two, own []byte, pause uint16) {
		synctest.Test(t, func(t *testing.T) {
			f := greet(t)
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
			defer cancel()
			f.say(unhex("01 0000 0000 00"))
			_ = f.link.Send(ctx, make([]byte, 5000))
			for _, content := range [][]byte{one, two, one, two} {
				f.say(content)
				_ = f.plain.Send(ctx, append([]byte{controlMark}, own...))
				time.Sleep(time.Duration(pause) * time.Millisecond)
			}
			for {
				if frame, err := f.link.Recv(ctx); err != nil {
					break
				} else if len(frame) == 0 || len(frame) > cla.MaxFrame {
					t.Fatalf("a frame of %d B", len(frame))
				}
			}
			f.link.mu.Lock()
			defer f.link.mu.Unlock()
			if len(f.got) > 500 {
				t.Errorf("%d datagrams", len(f.got))
			}
		})
	})
}
