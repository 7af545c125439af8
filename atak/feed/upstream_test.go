package feed

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"outrider/atak/cot"
	"outrider/atak/internal/uplink"
	"outrider/atak/stream"
	"outrider/field-tests/takserver"
	"outrider/field-tests/wait"
)

// A post is a TAK server with a client of its own, and a room that feeds connect to it.
type post struct {
	*testing.T
	*room
	server  *takserver.Server
	address string
	client  net.Conn

	mu  sync.Mutex
	got []cot.Event // by the client
}

// atEachServer runs a test for each program, both as it is and as if it removed flow tags.
func atEachServer(t *testing.T, test func(*post)) {
	for _, program := range takserver.Programs {
		for _, strips := range []bool{false, true} {
			t.Run(fmt.Sprint(program, ",strips=", strips), func(t *testing.T) {
				test(newPost(t, &takserver.Server{Program: program, StripsFlowTags: strips}))
			})
		}
	}
}

func newPost(t *testing.T, s *takserver.Server) *post {
	l := must(stream.Listen("127.0.0.1:0"))
	running(t, func(ctx context.Context) {
		_ = stream.Serve(ctx, l, func(_ context.Context, conn net.Conn) { s.Serve(conn) })
	})
	p := &post{T: t, room: &room{clear: true}, server: s, address: l.Addr().String(), client: s.Dial()}
	t.Cleanup(func() { p.client.Close() })
	go func() {
		for in := stream.Patient(p.client, time.Minute); ; {
			m, err := in.Next()
			if err != nil {
				return
			}
			e, _, _ := stream.Parse(m)
			p.mu.Lock()
			p.got = append(p.got, e)
			p.mu.Unlock()
		}
	}()
	send(p.client, device("COMMAND"))
	wait.Until(t, "the client's name", func() bool { return len(s.Callsigns()) == 1 })
	return p
}

// device returns a position as ATAK sends it.
func device(uid string) cot.Event {
	e := phone(uid)
	e.Detail = append(e.Detail, cot.E("takv", "platform", "ATAK"), cot.E("__group", "name", "Cyan", "role", "HQ"))
	return e
}

// join runs feeds, each at a node of its own, until the server has their announcements.
func (p *post) join(feeds int) {
	for range feeds {
		f, _ := p.feed(p.T, "server-tcp://"+p.address+"?out=true")
		running(p.T, f.Run)
	}
	p.awaits(feeds, func(e cot.Event) bool { return e.Type == uplink.Hello("", "").Type })
}

// awaits waits until the client has got a number of events of one kind.
func (p *post) awaits(count int, match func(cot.Event) bool) {
	p.Helper()
	wait.Until(p.T, "events at the server's client", func() bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		return len(slices.DeleteFunc(slices.Clone(p.got), func(e cot.Event) bool { return !match(e) })) >= count
	})
}

// imports sends a marker from the client, and returns it once a number of feeds have shared it in the room.
func (p *post) imports(e cot.Event, feeds int) (shared cot.Event) {
	p.Helper()
	send(p.client, e)
	wait.Until(p.T, e.UID+" in the room", func() bool {
		count := 0
		p.change(func() {
			for _, s := range p.shared {
				if s.UID == e.UID {
					shared = s
					count++
				}
			}
		})
		return count >= feeds
	})
	return shared
}

func TestAMovedMarkerReturnsToItsServer(t *testing.T) {
	atEachServer(t, func(p *post) {
		p.join(1)
		tank := p.imports(marker("tank"), 1).Shifted(time.Second)
		if tags := tank.Find("_flow-tags_"); tags != nil {
			p.Errorf("the room's object has the flow tags %v, want none", tags.Attrs)
		}
		tank.Point.Lat = 48
		tank.Detail = append(slices.Clip(tank.Detail), cot.E("_flow-tags_", "TAK-Server-1", "as an earlier release has stored it"))
		p.says("OUTRIDER-bob", tank)
		p.awaits(1, func(e cot.Event) bool { return e.UID == "tank" && e.Point.Lat == 48 })
	})
}

func TestNoExportComesBackThroughAnotherFeed(t *testing.T) {
	atEachServer(t, func(p *post) {
		p.join(2)
		for _, e := range []cot.Event{marker("ours"), stream.Say("OUTRIDER-bob", "bob", "1", "hello"), stream.Now("help", "b-a-o-tbl", time.Minute)} {
			p.says("OUTRIDER-bob", e)
			p.awaits(2, func(got cot.Event) bool { return got.UID == e.UID })
		}
		p.imports(marker("last"), 2) // each feed gets it after the other's exports
		shown := slices.DeleteFunc(append(p.lines("show"), p.lines("share")...), func(uid string) bool { return uid == "COMMAND" || uid == "last" })
		want(p.T, "imported", append(shown, p.lines("say")...), "[]")
	})
}

func TestAFeedIsNotTakenForTheUserWhosePositionItExports(t *testing.T) {
	atEachServer(t, func(p *post) {
		p.join(1)
		p.says("OUTRIDER-bob", device("OUTRIDER-bob"))
		p.awaits(1, func(e cot.Event) bool { return e.UID == "OUTRIDER-bob" })
		if got := p.server.Callsigns(); slices.Contains(got, "OUTRIDER-bob") {
			p.Errorf("the server knows its connections as %q, want none as the user", got)
		}
	})
}
