package week

import (
	"fmt"
	"net/netip"
	"os"
	"slices"
	"testing"
	"time"

	"outrider/field-tests/exercise"
	simair "outrider/mesh/sim/air"
	"outrider/node"
	"outrider/node/api/wire"
)

const (
	fallbackNodes = 5
	oddNode       = fallbackNodes - 1
	flashWithin   = 10 * time.Second
)

// A pathFault drops some datagrams of an IP radio.
type pathFault struct {
	name   string
	blocks func(from, to int, dst netip.Addr) bool
	// blocked is what node 0 must report about the odd node; no method if nothing.
	blocked wire.BlockedPath
	// broadcasts says that a broadcast method remains, so that routine texts need no link.
	broadcasts bool
}

func isSubnet(dst netip.Addr) bool    { return dst.As4()[3] == 255 }
func isBroadcast(dst netip.Addr) bool { return dst.IsMulticast() || isSubnet(dst) }

var pathFaults = []pathFault{
	{"one hears no multicast", func(_, to int, dst netip.Addr) bool { return to == oddNode && dst.IsMulticast() }, wire.BlockedPath{Method: "multicast", Direction: "to"}, true},
	{"nobody hears multicast", func(_, _ int, dst netip.Addr) bool { return dst.IsMulticast() }, wire.BlockedPath{}, true},
	{"one sends no multicast", func(from, _ int, dst netip.Addr) bool { return from == oddNode && dst.IsMulticast() }, wire.BlockedPath{}, true},
	{"nobody hears subnet broadcast", func(_, _ int, dst netip.Addr) bool { return isSubnet(dst) }, wire.BlockedPath{}, true},
	{"one hears no broadcast", func(_, to int, dst netip.Addr) bool { return to == oddNode && isBroadcast(dst) }, wire.BlockedPath{Method: "both", Direction: "to"}, false},
	{"nobody hears broadcast", func(_, _ int, dst netip.Addr) bool { return isBroadcast(dst) }, wire.BlockedPath{Method: "both", Direction: "both"}, false},
	{"only a relay reaches one", func(from, to int, _ netip.Addr) bool { return from == 0 && to == oddNode || from == oddNode && to == 0 }, wire.BlockedPath{}, true},
}

// TestFlashTriesOtherPaths has five whole nodes on an IP radio of 32 kb/s, on which one path after
// another fails and returns. In the end the radio carries nothing, and only serial radios remain.
func TestFlashTriesOtherPaths(t *testing.T) {
	if os.Getenv(radioEnv) == "" {
		t.Parallel()
		t.Log(radioProcess(t, t.Name(), "serial"))
		return
	}
	onRadios(t, fallbackNodes, simair.Config{Seed: 1}, func(r *radioUnit) {
		u := &fallbackUnit{radioUnit: r, ip: exercise.NewChannel(fallbackNodes, 1)}
		u.garrison()
		u.serial(false)
		for _, f := range pathFaults {
			u.play(f)
		}
		u.serial(true)
		u.exchange("both radios work", "flash", flashWithin, 0, oddNode) // or the last fault's doubt would skip the failover
		u.awaitHealth("plugging in")
		u.ip.Block(func(int, int, netip.Addr) bool { return true })
		u.exchange("the IP radio carries nothing", "flash", flashWithin, 0) // two would collide on the serial radios
	})
}

type fallbackUnit struct {
	*radioUnit
	ip    *exercise.Channel
	room  string
	texts int
}

// garrison founds a room on the wire, and restarts all nodes on an IP radio.
func (u *fallbackUnit) garrison() {
	var members []string
	for _, p := range u.people[1:] {
		members = append(members, p.id.String())
	}
	var room struct{ In string }
	u.post(u.people[0], "rooms", object{"title": roomTitle, "members": members}, &room)
	u.room = room.In
	time.Sleep(20 * time.Second)
	u.exchange("on the wire", "routine", time.Minute, 0, oddNode)
	time.Sleep(time.Minute)
	u.cutWire()
	u.ip.Tune(exercise.Radio{Bps: 32_000, Keying: 10 * time.Millisecond}, func(int, int) bool { return true })
	for i, b := range u.boards {
		u.must(b.down())
		equip := b.adjustOptions
		b.adjustOptions = func(o *node.Options, l *nodeRun) {
			equip(o, l)
			o.Around.Interfaces = func() []node.Interface {
				return []node.Interface{{Name: "air", Addr: netip.PrefixFrom(exercise.Addr(i), 24), MTU: 1500, Open: func() (node.Socket, error) { return u.ip.Open(i), nil }}}
			}
		}
		u.must(b.up())
		u.must(b.owner.login(b.running()))
	}
	u.awaitHealth("the start")
}

// serial plugs the serial radios in or pulls them out.
func (u *fallbackUnit) serial(plugged bool) {
	for _, d := range u.devices {
		if plugged {
			d.Plug()
		} else {
			d.Unplug()
		}
	}
	for _, b := range u.boards {
		ready := func() bool {
			radio := u.status(b).Radios[0]
			return radio.State == "ready" && radio.Neighbours == fallbackNodes-1
		}
		if plugged && !u.await(5*time.Second, ready) {
			u.t.Fatalf("%s has the radio %+v, want it ready with all as neighbours", b.name, u.status(b).Radios[0])
		}
	}
}

func (u *fallbackUnit) status(b *board) (st wire.Status) {
	u.must(b.running().socket.request(u.t.Context(), apiCall{method: "GET", path: "/v1/status"}, &st))
	return st
}

// awaitHealth waits until all nodes broadcast to all, and report no fault.
func (u *fallbackUnit) awaitHealth(after string) {
	began := time.Now()
	for _, b := range u.boards {
		for {
			c := u.status(b).Channels
			if len(c) == 1 && c[0].Mode == "broadcast" && c[0].Neighbours == fallbackNodes-1 && len(c[0].Blocked) == 0 {
				break
			}
			if time.Since(began) > 10*time.Minute {
				u.t.Fatalf("after %s, %s has %+v, want a healthy channel", after, b.name, c)
			}
			time.Sleep(5 * time.Second)
		}
	}
	fmt.Printf("healthy %v after %s\n", time.Since(began), after)
	time.Sleep(20 * time.Second)
}

func (u *fallbackUnit) play(f pathFault) {
	u.ip.Block(f.blocks)
	u.exchange(f.name, "flash", flashWithin, 0, oddNode)
	time.Sleep(40 * time.Second)
	if want := f.blocked; want.Method != "" {
		want.Address = exercise.Addr(oddNode).String()
		if got := u.status(u.boards[0]).Channels[0].Blocked; !slices.Contains(got, want) {
			u.t.Errorf("%s: blocked paths = %+v, want %+v", f.name, got, want)
		}
	}
	if f.broadcasts {
		u.exchange(f.name, "routine", time.Minute, 0, oddNode)
	} else {
		time.Sleep(2 * time.Minute) // contacts end
		u.exchange(f.name+" for minutes", "flash", flashWithin, 0, oddNode)
	}
	u.ip.Block(nil)
	u.awaitHealth(f.name)
}

// exchange has some nodes write to the room at once, and waits for all to read the texts.
func (u *fallbackUnit) exchange(what, precedence string, within time.Duration, writers ...int) {
	began, authors := time.Now(), map[string]*person{}
	for _, i := range writers {
		p := u.people[i]
		u.texts++
		text := fmt.Sprint("two vehicles at the ford, report ", u.texts)
		authors[text] = p
		u.post(p, "messages", object{"in": u.room, "text": text, "precedence": precedence}, nil)
	}
	for text, author := range authors {
		for _, p := range u.people {
			for p != author && len(u.inbox(p, false)[text]) == 0 {
				if time.Since(began) > within {
					u.t.Fatalf("%s: %s lacks the %s text of %s after %v", what, p.name, precedence, author.name, within)
				}
				time.Sleep(within / 20)
			}
		}
	}
	fmt.Printf("%s: %s in %v\n", what, precedence, time.Since(began))
}
