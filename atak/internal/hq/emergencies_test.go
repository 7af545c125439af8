package hq

import (
	"context"
	"errors"
	"io"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"outrider/atak/board"
	"outrider/atak/cot"
	"outrider/atak/internal/uplink"
	"outrider/atak/object"
	"outrider/atak/stream"
	"outrider/field-tests/takserver"
	"outrider/mesh/wake"
)

// storedEmergencies is the part of a fakeNode's storage that outlasts a restart of its Emergencies.
type storedEmergencies struct {
	ours    map[string]Emergency
	theirs  map[string]importedAlert
	changed wake.Signal
	locked  atomic.Bool
	heard   atomic.Bool // the feed has imported alice's uid lately
}

type importedAlert struct {
	OwnAlert
	stored time.Time
}

func (n *fakeNode) newEmergencies() *Emergencies {
	if n.stored.ours == nil {
		n.stored.ours, n.stored.theirs = map[string]Emergency{}, map[string]importedAlert{}
	}
	return NewEmergencies(EmergencyConfig{
		Open: func(context.Context) (EmergencyHost, error) {
			if n.stored.locked.Load() {
				return nil, errors.New("locked")
			}
			return n, nil
		},
		Changed: n.stored.changed.Next, Now: time.Now, Server: "hq", Import: n.importAlert,
		IsImported: func(*cot.Event) bool { return n.stored.heard.Load() },
	})
}

func (n *fakeNode) Emergencies(context.Context) (ours []Emergency, theirs []OwnAlert, err error) {
	defer n.lock()()
	for _, a := range n.stored.theirs {
		if a.Age = time.Since(a.stored); a.Age < object.AlertLife {
			theirs = append(theirs, a.OwnAlert)
		}
	}
	return slices.Collect(maps.Values(n.stored.ours)), theirs, nil
}

// importAlert stores an alert or removes it. Like package board, it ignores a mere repetition.
func (n *fakeNode) importAlert(e cot.Event) {
	defer n.lock()()
	old, known := n.stored.theirs[e.UID]
	switch {
	case e.Type == object.Cancel:
		delete(n.stored.theirs, e.UID)
	case !known || old.Callsign() != e.Callsign() || time.Since(old.stored) > object.RenewInterval:
		n.stored.theirs[e.UID] = importedAlert{OwnAlert{Event: e}, time.Now()}
	default:
		return
	}
	n.stored.changed.Notify()
}

func (n *fakeNode) markDone(uid string) {
	defer n.lock()()
	a := n.stored.theirs[uid]
	a.Done = true
	n.stored.theirs[uid] = a
}

// wantLabel checks the label of COMMAND's alert in the network. An empty one means that there is none.
func (n *fakeNode) wantLabel(t *testing.T, want string) {
	t.Helper()
	_, theirs, _ := n.Emergencies(t.Context())
	got := ""
	if len(theirs) > 0 {
		got = theirs[0].Callsign()
	}
	if got != want {
		t.Fatalf("the network has the alert %q, want %q", got, want)
	}
}

func alertEvent(uid, callsign string, lat float64) cot.Event {
	e := stream.Now(uid, "b-a-o-tbl", 10*time.Second, cot.E("contact", "callsign", callsign), cot.E("emergency", "type", "911 Alert"))
	e.Point.Lat, e.Point.Lon = lat, 11
	return e
}

// edit changes alice's emergency, which begins as an SOS, and gives it the next version.
func (n *fakeNode) edit(change func(*Emergency)) {
	defer n.lock()()
	e, known := n.stored.ours["help"]
	if !known {
		e = Emergency{
			ID: "help", UID: "OUTRIDER.emergency.help", Episode: 1, Raised: time.Now(), Expires: time.Now().Add(object.AlertLife),
			Marker: new(alertEvent("sos", "alice-Alert", 48)), Sender: alice.UID, Name: alice.Callsign, Tell: true,
		}
	}
	e.Version++
	change(&e)
	n.stored.ours["help"] = e
	n.stored.changed.Notify()
}

func unchanged(*Emergency) {}
func ended(e *Emergency)   { e.Ended = true }

// wantLast checks the last event about alice's emergency that a device has got.
func (d *device) wantLast(t *testing.T, parts ...string) {
	t.Helper()
	about := slices.DeleteFunc(d.lines(), func(line string) bool { return !strings.Contains(line, "OUTRIDER.emergency.help") })
	expect(t, about[max(0, len(about)-1):], 1, parts...)
}

// countIn returns how many events with a part the device gets in a while.
func (d *device) countIn(span time.Duration, part string) int {
	before := len(d.lines())
	d.stay(span)
	return strings.Count(strings.Join(d.lines()[before:], ""), part)
}

func TestAnSOSAndItsEndOutlastOutagesAndRestarts(t *testing.T) {
	onEachServer(t, func(t *testing.T, n *fakeNode, hq *device) {
		n.path.Cut()
		n.edit(unchanged)
		hq.stay(time.Minute)
		expect(t, n.lines(), 1, alice.UID, "cannot reach the TAK server")
		n.stop()
		n.path.Restore()
		n.start(t)
		hq.stay(moment)
		hq.wantLast(t, "b-a-o-tbl")
		expect(t, n.lines(), 1, alice.UID, "was sent to everybody")

		hq.Close()
		hq = newCommand(t, n.server) // a client that connects later
		hq.stay(repeatInterval)
		hq.wantLast(t, "b-a-o-tbl")

		n.path.Cut()
		n.edit(ended)
		hq.stay(moment)
		n.stop()
		clear(n.stored.ours) // its deletion has expired too
		hq.Close()
		if n.server.Program == takserver.Taky { // the others are slow to simulate
			time.Sleep(2 * endLife) // virtual time
		}
		n.path.Restore()
		n.start(t)
		hq = newCommand(t, n.server)
		hq.stay(repeatInterval)
		hq.wantLast(t, object.Cancel)
		expect(t, n.lines(), 2, "Your SOS")

		hq.stay(endRepeats * repeatInterval)
		if got := hq.countIn(5*time.Minute, "OUTRIDER.emergency"); got != 0 {
			t.Errorf("got %d events long after the end, want 0", got)
		}
	})
}

func TestAnSOSLeavesAfterAFaultOfTheStore(t *testing.T) {
	onServer(t, takserver.Taky, func(t *testing.T, n *fakeNode, hq *device) {
		n.stored.locked.Store(true)
		n.edit(unchanged)
		hq.stay(moment)
		n.stored.locked.Store(false)
		hq.stay(offlinePause)
		hq.wantLast(t, "b-a-o-tbl")
	})
}

func TestASenderIsToldOnlyWhatTheServerHasRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &fakeNode{name: "tower", tables: map[string]map[string]string{}, Gateway: New(Config{})}
		em := n.newEmergencies()
		near, far := net.Pipe()
		var running sync.WaitGroup
		defer running.Wait()
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		running.Go(func() { em.Run(ctx) })
		running.Go(func() { _, _ = io.Copy(io.Discard, far) }) // a link that has died silently
		running.Go(func() {
			defer em.Disconnected()
			_ = uplink.New(ctx, uplink.Config{
				Dial: func(context.Context) (net.Conn, error) { return near, nil }, Hello: uplink.Hello("feed", "feed"), ClockAhead: n.ClockAhead, Up: em.Connected,
			}).Run()
		})
		_, _ = far.Write(new(stream.Now("pong", stream.TypePong, time.Minute)).XML())
		n.edit(unchanged)
		time.Sleep(5 * time.Minute) // virtual time
		expect(t, n.lines(), 0, "was sent")
		expect(t, n.lines(), 1, "cannot reach the TAK server")
	})
}

func TestAnAlertThatWasHeardFromTheServerNeverReturns(t *testing.T) {
	onServer(t, takserver.Taky, func(t *testing.T, n *fakeNode, hq *device) {
		n.stored.heard.Store(true)
		n.edit(func(e *Emergency) { e.Tell = false }) // another node has imported it
		hq.stay(moment)
		n.stop()
		n.stored.heard.Store(false)
		n.start(t)
		hq.stay(time.Minute)
		n.edit(ended)
		hq.stay(time.Minute)
		expect(t, hq.lines(), 0, "OUTRIDER.emergency")
	})
}

func TestASenderIsNotToldSentWhileTheServerRoutesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &takserver.Server{Program: takserver.OpenTAKServer}
		n := newNode(t, s, "tower")
		n.stop()
		n.members = nil // their announcements would be forwarded
		n.start(t)
		n.edit(unchanged)
		time.Sleep(5 * time.Minute) // virtual time
		expect(t, n.lines(), 0, "was sent")
		expect(t, n.lines(), 1, "not known to pass anything on")

		newCommand(t, s).stay(time.Minute)
		expect(t, n.lines(), 1, "was sent to everybody")
	})
}

func TestAnSOSLeavesAgainAlthoughTheServerHasUsedItsUID(t *testing.T) {
	onServer(t, takserver.Taky, func(t *testing.T, n *fakeNode, hq *device) {
		n.edit(unchanged)
		hq.stay(moment)
		n.stored.heard.Store(true)
		n.edit(ended)
		hq.stay(moment)
		n.edit(func(e *Emergency) { e.Ended, e.Episode = false, 2 })
		hq.stay(moment)
		hq.wantLast(t, "b-a-o-tbl")
	})
}

func TestTheEndOfAnInheritedAlertFollows(t *testing.T) {
	onServer(t, takserver.Taky, func(t *testing.T, n *fakeNode, hq *device) {
		n.edit(func(e *Emergency) { e.Withheld, e.Inherited = "too old", true })
		hq.stay(time.Minute)
		expect(t, hq.lines(), 0, "OUTRIDER.emergency")
		expect(t, n.lines(), 1, "may NOT be at the TAK server", "too old")
		n.stop()
		n.edit(ended)
		n.start(t)
		hq.stay(moment)
		hq.wantLast(t, object.Cancel)
	})
}

func TestAWithheldEmergencyStaysInsideAndItsSenderIsTold(t *testing.T) {
	onEachServer(t, func(t *testing.T, n *fakeNode, hq *device) {
		n.edit(func(e *Emergency) { e.Withheld = "no policy" })
		hq.stay(time.Minute)
		n.edit(ended)
		hq.stay(time.Minute)
		expect(t, hq.lines(), 0, "OUTRIDER.emergency")
		expect(t, n.lines(), 1, alice.UID, "was NOT forwarded", "no policy")
	})
}

func TestOnlyTheEndFollowsOnceThePolicyHasEnded(t *testing.T) {
	onEachServer(t, func(t *testing.T, n *fakeNode, hq *device) {
		n.edit(unchanged)
		hq.stay(moment)
		n.edit(func(e *Emergency) {
			e.Withheld, e.Tell = "no policy", false
			e.Marker = new(alertEvent("sos", "secret", 49))
		})
		hq.stay(2 * time.Minute)
		expect(t, hq.lines(), 0, object.Cancel)
		expect(t, n.lines(), 1, "has left for the TAK server")
		expect(t, n.lines(), 0, "NOT forwarded")

		n.edit(func(e *Emergency) { e.Episode, e.Tell = 2, true }) // ended and raised again, between two steps
		hq.stay(moment)
		hq.wantLast(t, object.Cancel)
		expect(t, hq.lines(), 0, "secret")

		n.edit(func(e *Emergency) { e.Withheld = "" })
		hq.stay(moment)
		if got := hq.countIn(5*time.Minute, object.Cancel); got != 0 {
			t.Errorf("the next emergency was cancelled %d times, want 0", got)
		}
		hq.wantLast(t, "secret")
	})
}

func TestAHiddenAlertIsNotCancelledBeforeItExpires(t *testing.T) {
	onServer(t, takserver.Taky, func(t *testing.T, n *fakeNode, hq *device) {
		n.edit(func(e *Emergency) { e.Expires = time.Now().Add(5 * time.Minute) })
		hq.stay(moment)
		unlock := n.lock()
		clear(n.stored.ours)
		unlock()
		hq.stay(4 * time.Minute)
		expect(t, hq.lines(), 0, object.Cancel)
		hq.stay(time.Minute)
		hq.wantLast(t, object.Cancel)
	})
}

func TestAnSOSThatHasMovedHasOnePlaceAtTheServer(t *testing.T) {
	onEachServer(t, func(t *testing.T, n *fakeNode, hq *device) {
		n.edit(unchanged)
		hq.stay(time.Minute)
		n.edit(func(e *Emergency) { e.Marker = new(alertEvent("sos", "alice-Alert", 49)) })
		hq.stay(2 * moment)
		for _, outdated := range []string{`lat="48`, object.Cancel} {
			if got := hq.countIn(2*time.Minute, outdated); got != 0 {
				t.Errorf("got %s %d times, want 0", outdated, got)
			}
		}
		hq.wantLast(t, `lat="49`)
	})
}

func TestAGatewayWithOldStateYieldsToTheEnd(t *testing.T) {
	onEachServer(t, func(t *testing.T, first *fakeNode, hq *device) {
		second := newNode(t, first.server, "mast")
		first.edit(unchanged)
		second.edit(unchanged)
		hq.stay(time.Minute)
		first.edit(ended) // the mesh does not bring this to the second
		hq.stay(endRepeats * repeatInterval)
		second.stop()
		second.start(t)
		hq.stay(time.Minute)
		if got := hq.countIn(10*time.Minute, "b-a-o-tbl"); got != 0 {
			t.Errorf("the ended alert came %d times, want 0", got)
		}
		hq.wantLast(t, object.Cancel)

		second.edit(func(e *Emergency) { e.Episode, e.Version = 2, 9 }) // only the second gets the next one
		hq.stay(moment)
		first.stop()
		first.start(t)
		hq.stay(moment)
		hq.wantLast(t, "b-a-o-tbl")
	})
}

func TestAMedevacIsAChatAndAMarker(t *testing.T) {
	onEachServer(t, func(t *testing.T, n *fakeNode, hq *device) {
		n.receive(Message{ID: "1", Peer: alice.UID, Text: "MEDEVAC REPORT", OfEmergency: true})
		n.edit(func(e *Emergency) {
			e.Text, e.Message = "MEDEVAC REPORT", "1"
			e.Marker = new(stream.Now("casevac", object.NineLine, time.Hour))
		})
		hq.stay(2 * time.Minute)
		expect(t, hq.lines(), 1, ">MEDEVAC REPORT<", `senderCallsign="alice"`)
		hq.wantLast(t, object.NineLine)
		expect(t, n.lines(), 1, "Your ")

		n.edit(ended)
		hq.stay(moment)
		hq.wantLast(t, board.Deletion)
		n.edit(func(e *Emergency) { e.Ended, e.Episode = false, 2 })
		hq.stay(moment)
		expect(t, hq.lines(), 1, ">MEDEVAC REPORT<", digest("OUTRIDER.emergency.help", "2", "MEDEVAC REPORT"))

		unlock := n.lock()
		clear(n.stored.ours) // hidden
		unlock()
		hq.stay(2 * time.Minute)
		hq.wantLast(t, object.NineLine)
		n.change("MEDEVAC REPORT", func(m *Message) { m.Text = "" }) // recalled
		hq.stay(moment)
		hq.wantLast(t, board.Deletion)
		expect(t, hq.lines(), 2, "is closed at its sender")
	})
}

func TestTheServersAlertIsMarkedOrEndedAfterAnOutage(t *testing.T) {
	const label = "COMMAND-Alert"
	onEachServer(t, func(t *testing.T, n *fakeNode, hq *device) {
		repeats := n.server.Program == takserver.TAKServer // it also has an archive
		outage := func(during func()) {
			n.path.Cut()
			hq.stay(moment)
			during()
			n.path.Restore()
			hq.stay(2 * confirmTime)
		}
		hq.stay(time.Minute)
		hq.send(alertEvent("911", label, 50))
		hq.stay(10 * time.Minute)
		n.wantLabel(t, label)

		outage(func() {})
		if repeats {
			n.wantLabel(t, label)
		} else {
			n.wantLabel(t, object.UnconfirmedLabel+label)
			hq.send(alertEvent("911", label, 50))
			hq.stay(moment)
			n.wantLabel(t, label)
		}

		outage(func() { hq.send(cancellation("911", label, time.Now())) })
		if !repeats {
			n.wantLabel(t, object.UnconfirmedLabel+label)
			n.markDone("911")
			hq.stay(moment)
		}
		n.wantLabel(t, "")
	})
}

func TestTheServersAlertNeverVanishesByItself(t *testing.T) {
	const label = "COMMAND-Alert"
	onServer(t, takserver.TAKServer, func(t *testing.T, n *fakeNode, hq *device) {
		hq.send(alertEvent("911", label, 50))
		hq.stay(moment)
		n.markDone("911")
		hq.stay(2 * confirmTime)
		n.wantLabel(t, label) // only an unconfirmed one can be closed

		n.stop()
		n.path.Cut()
		n.server.Restart()
		n.start(t)
		time.Sleep(object.AlertLife + time.Hour) // virtual time
		n.wantLabel(t, object.UnconfirmedLabel+label)
		n.stop()
		n.start(t)
		time.Sleep(moment) // virtual time: a restart confirms nothing
		n.wantLabel(t, object.UnconfirmedLabel+label)
	})
}

func TestMembersAreToldWhenEmergenciesBeginToLeave(t *testing.T) {
	onServer(t, takserver.TAKServer, func(t *testing.T, n *fakeNode, hq *device) {
		expect(t, n.lines(), 0, emergencyNotice)
		unlock := n.lock()
		n.members[0].Emergencies = true
		n.members = append(n.members, Member{UID: "OUTRIDER-c", Name: "carol", Emergencies: true})
		unlock()
		hq.stay(time.Minute)
		n.stop()
		n.start(t)
		hq.stay(time.Minute)
		expect(t, n.lines(), 2, emergencyNotice)
		expect(t, n.lines(), 1, "OUTRIDER-c", notice, emergencyNotice)
	})
}

func FuzzEmergencyEvents(f *testing.F) {
	for _, e := range []cot.Event{withVersion(alertEvent("a", "A", 1), 2), cancellation("a", "A", time.Now())} {
		f.Add(e.XML())
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		e, _ := cot.ParseXML(b)
		exports, imports := newEmergencyExports(EmergencyConfig{}), newAlertImports(EmergencyConfig{Server: "hq"})
		exports.transmission("a").version = 3
		exports.hear(&e)
		stamped, _ := imports.hear(e)
		if isBroadcastAlert(&e) && object.IsUnconfirmed(&stamped) {
			t.Error("the server has marked its own alert as unconfirmed")
		}
		if marked := object.WithMark(stamped, "hq", true); !object.IsUnconfirmed(&marked) {
			t.Error("a marked alert is not unconfirmed")
		}
	})
}
