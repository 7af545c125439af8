package feed

import (
	"context"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"outrider/atak/stream"
)

// A letterbox is a UDP socket that is given its datagrams, and keeps its answers.
type letterbox struct {
	net.PacketConn
	from     net.Addr
	in, sent [][]byte
}

func (l *letterbox) ReadFrom(b []byte) (int, net.Addr, error) {
	if len(l.in) == 0 {
		return 0, nil, io.EOF
	}
	n := copy(b, l.in[0])
	l.in = l.in[1:]
	return n, l.from, nil
}

func (l *letterbox) WriteTo(b []byte, _ net.Addr) (int, error) {
	l.sent = append(l.sent, b)
	return len(b), nil
}

func TestOnlyADatagramOfThisMachineIsAnswered(t *testing.T) {
	for ip, answers := range map[string]int{"127.0.0.1": 3, "::1": 3, "192.0.2.1": 0, "2001:db8::1": 0} {
		f, n := new(room).feed(t, "udp://127.0.0.1?rate=1")
		in, e := f.newIntake(n.room), phone("OUTRIDER-bob")
		box := &letterbox{from: &net.UDPAddr{IP: net.ParseIP(ip), Port: 4000}, in: [][]byte{e.XML(), e.XML(), []byte("x")}}
		_ = in.datagrams(box)
		box.in = box.sent // an echo starts no loop
		_ = in.datagrams(box)
		if len(box.sent) != answers || f.Losses.Of(stream.Position, stream.Forbidden) != 2 {
			t.Errorf("%s: %d answers; counted %v", ip, len(box.sent), f.Losses.All())
		}
	}
}

func TestAConnectionIsToldOfEachEventThatIsShed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := new(room)
		f, _ := r.feed(t, "tcp://127.0.0.1?rate=1&mesh=1")
		in := f.newIntake(r)
		near, far := net.Pipe()
		running(t, in.run)
		running(t, func(ctx context.Context) { in.serve(ctx, near) })
		defer far.Close()
		go func() {
			for i := range 50 {
				e := track("plane")
				e.Point.Lat = float64(i)
				send(far, e)
			}
			_, _ = far.Write(make([]byte, 100<<10))
		}()
		var texts string
		for told := stream.Patient(far, time.Minute); ; {
			m, err := told.Next()
			if err != nil {
				break
			}
			texts += string(m.Data)
		}
		for part, reason := range map[string]stream.Reason{"events a second": stream.Rate, "events a minute": stream.Thinned} {
			if told, shed := strings.Count(texts, part), f.Losses.Of(stream.Position, reason); shed < 40 || uint64(told) != shed {
				t.Errorf("%s: %d shed, %d told", reason, shed, told)
			}
		}
		if !strings.Contains(texts, "ends the connection") {
			t.Error("it has ended without a word")
		}
	})
}
