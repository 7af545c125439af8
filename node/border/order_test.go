package border

import (
	"crypto/tls"
	"net"
	"slices"
	"testing"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	ft "outrider/offline/federation/federationtest"
)

func TestFlashGoesBeforeABacklogAndNeedsNoRoom(t *testing.T) {
	c := &connection{items: map[bundle.ID]*item{}}
	eagle, _, _ := joined(t)
	l := borderOf(eagle).currentView().links[0]
	for i := range 2 * maxIDs {
		c.add(bundle.ID{1, byte(i), byte(i >> 8)}, &item{offer: frameMail, lane: laneRoutine})
	}
	flash := bundle.ID{2}
	c.add(flash, &item{offer: frameMail, lane: laneFlash})
	if f, _, _ := c.pick(l, true); !slices.Equal(f.ids(), []bundle.ID{flash}) {
		t.Fatalf("the first offer has %d ids, want only the FLASH", len(f.ids()))
	}
	c.settle(l, withIDs(frameWant, flash))
	if f, id, _ := c.pick(l, false); f.Kind != frameBundle || id != flash {
		t.Fatalf("got a frame of kind %d for %v, want the FLASH", f.Kind, id)
	}
	if f, _, ok := c.pick(l, false); ok {
		t.Errorf("a full link got a frame of kind %d, want none", f.Kind)
	}
}

func TestStartsOfEpochsFollowFlashAndWaitForRoom(t *testing.T) {
	c := &connection{items: map[bundle.ID]*item{}}
	eagle, _, _ := joined(t)
	l := borderOf(eagle).currentView().links[0]
	ranked := []bundle.Header{
		{Kind: bundle.KindMessage, Precedence: bundle.Flash},
		{Kind: bundle.KindEpoch, Precedence: bundle.Routine},
		{Kind: bundle.KindMessage, Precedence: bundle.Immediate},
		{Kind: bundle.KindMessage, Precedence: bundle.Priority},
		{Kind: bundle.KindMessage, Precedence: bundle.Routine},
	}
	for i, h := range slices.Backward(ranked) {
		c.add(bundle.ID{byte(i)}, &item{offer: frameMail, lane: laneOf(h)})
	}
	for i := range ranked {
		f, _, ok := c.pick(l, false)
		if want := i == 0; ok != want {
			t.Fatalf("offer %d goes without room = %v, want %v", i, ok, want)
		}
		if !ok {
			f, _, _ = c.pick(l, true)
		}
		if got, want := f.ids(), []bundle.ID{{byte(i)}}; !slices.Equal(got, want) {
			t.Errorf("offer %d = %v, want %v", i, got, want)
		}
	}
}

// A gateway of release 4 forgets a request when the next one comes.
func TestRequestsAtOnceFollowTheHello(t *testing.T) {
	for announced, want := range map[uint32][]uint32{0: {0}, maxAsks: {0, 1}} {
		eagle, hawk, a := joined(t)
		_, addr := run(t, eagle, 64)
		conn := tls.Client(ft.Must(net.Dial("tcp", addr)), ft.Must(tlsConfig(hawk.Border, func(identity.NodeID) bool { return true })))
		defer conn.Close()
		conn.SetDeadline(time.Now().Add(time.Minute))
		sum := a.Sum()
		frame{Kind: frameHello, Data: sum[:], Place: announced}.writeTo(conn)
		file := blob.Descriptor{Root: blob.Root{1}, Length: 3 * blob.GroupLeaves * blob.LeafSize}
		unit := ft.Must(bundle.New(bundle.Header{Version: bundle.Version, Tag: identity.Tag{1}, Lifetime: time.Hour, Kind: bundle.KindBlob}, ft.Must(file.MarshalBinary()), 0))
		frame{Kind: frameBundle, Data: unit.Append(nil)}.writeTo(conn)

		var groups []uint32
		for done := false; !done; {
			f, _, err := readFrame(conn)
			if err != nil {
				t.Fatal(err)
			}
			done = f.Kind == frameDone
			if f.Kind != frameAsk {
				continue
			}
			groups = append(groups, f.Place)
			if len(groups) == 1 { // the answer to this follows all requests that the gateway can make
				frame{Kind: frameAsk}.writeTo(conn)
			}
		}
		if !slices.Equal(groups, want) {
			t.Errorf("after a hello with %d it asks for the groups %v, want %v", announced, groups, want)
		}
	}
}
