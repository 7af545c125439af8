//go:build field

package moving

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"outrider/field-tests/scenario"
	"outrider/field-tests/wait"
	"outrider/node/api/wire"
)

const (
	// firstMailLimit is for the first message after the nodes are switched on, side by side.
	firstMailLimit = 90 * time.Second
	// warmUp is how long the unit only shares positions before a case begins.
	warmUp = 30 * time.Second
)

// A unit is the nodes of one run, which all have default settings and share one room.
// Only the test's own goroutine may call its methods.
type unit struct {
	verdict
	members []*member // in an order that the seed draws, so that the founder's place varies
	room    string

	rig        *scenario.Rig
	random     *rand.Rand
	written    int // texts and files so far
	background sync.WaitGroup
}

// play sets up a unit on a wire, switches it on again on the radio, runs the script, and gives
// the verdict. When the script begins, all stand close together and share their positions.
func play(t *testing.T, r radio, nodes int, seed uint64, script func(*unit)) {
	u := newUnit(t, r, nodes, seed)
	u.found()
	u.exchangeGreetings()
	u.restartOnRadio()
	script(u)
	u.conclude()
}

func newUnit(t *testing.T, r radio, nodes int, seed uint64) *unit {
	program := scenario.Binary(t)
	air := startSimulator(t, r, nodes, seed)
	u := &unit{verdict: verdict{t: t, air: air}, rig: scenario.NewRig(t), random: rand.New(rand.NewPCG(seed, 0))}
	for _, h := range air.hosts {
		box := u.rig.Alone(h.Name, program, h.addr.String(), h.Do)
		box.Wrap = []string{"nice", "-n", "9"} // the radio goes before the nodes
		_, err := box.Init(u.rig.Step())
		must(t, err)
		must(t, os.WriteFile(filepath.Join(box.Dir, "outrider.toml"), nil, 0o600))
		u.members = append(u.members, &member{host: h, box: box, arrivals: map[string]time.Time{}})
	}
	t.Cleanup(u.background.Wait)
	return u
}

// found makes the network and its room.
func (u *unit) found() {
	founder := u.members[0]
	u.rig.Found(founder.box, "eagle", founder.Name)
	u.switchOn(founder)
	var others []string
	for _, m := range u.members[1:] {
		u.rig.Join(founder.box, m.box, m.Name)
		u.switchOn(m)
		others = append(others, m.Name)
	}
	var room struct{ In string }
	u.rig.Await("the room", func() (bool, error) {
		err := founder.api.Do(u.t.Context(), "POST", "/v1/rooms", map[string]any{"title": "Platoon", "members": others}, &room)
		return err == nil, err
	})
	u.room = room.In
}

// switchOn starts a node, logs its user in, and follows its events until it stops.
func (u *unit) switchOn(m *member) {
	ctx := u.t.Context()
	u.rig.Must(m.box.Up(u.rig.Step()))
	u.rig.Await(m.Name+" to log in", func() (bool, error) {
		err := m.login(ctx)
		return err == nil, err
	})
	events, err := m.api.Send(ctx, wire.Request{Method: "GET", Path: "/v1/events"})
	u.rig.Must(err)
	u.background.Go(func() {
		defer events.Body.Close()
		_ = wire.ReadEvents(events.Body, func(e wire.Event) (bool, error) { // an early end shows as missing mail
			m.noteArrival(e)
			return true, nil
		})
	})
}

// exchangeGreetings has everybody write to the room, and waits for all receipts. The room's keys
// have then spread, and the set-up leaves no mail for the radio.
func (u *unit) exchangeGreetings() {
	ctx := u.t.Context()
	greetings := map[*member]string{}
	for _, m := range u.members {
		u.rig.Await(m.Name+" to write to the room", func() (bool, error) {
			var sent wire.Message
			err := m.api.Do(ctx, "POST", "/v1/messages", wire.NewText{Draft: wire.Draft{In: u.room}, Text: "here is " + m.Name}, &sent)
			greetings[m] = sent.ID
			return err == nil, err
		})
	}
	for m, id := range greetings {
		u.rig.Await("the receipts for the greeting of "+m.Name, func() (bool, error) {
			var shown wire.Message
			err := m.api.Do(ctx, "GET", "/v1/messages/"+id, nil, &shown)
			return confirmations(shown) == len(u.members)-1, err
		})
	}
}

func confirmations(m wire.Message) (count int) {
	for _, reader := range m.Readers {
		if reader.State == "delivered" || reader.State == "read" {
			count++
		}
	}
	return count
}

func (u *unit) restartOnRadio() {
	for _, m := range u.members {
		u.rig.Must(m.box.Stop())
	}
	u.air.leaveWire()
	u.ignoringLag(func() {
		for _, m := range u.members {
			u.switchOn(m)
		}
	})
	u.random.Shuffle(len(u.members), func(i, j int) { u.members[i], u.members[j] = u.members[j], u.members[i] })
	u.requireArrival(firstMailLimit, u.writeToRoom(u.members[0], flash))
	for _, m := range u.members {
		u.startPhone(m)
	}
	u.pause(warmUp)
	u.logConnections("on the radio")
}

func (u *unit) startPhone(m *member) {
	ctx := u.t.Context()
	offset := time.Duration(u.random.Int64N(int64(positionEvery)))
	u.background.Go(func() {
		pause(ctx, offset)
		err := m.usePhone(ctx, u.room)
		if ctx.Err() == nil {
			u.t.Errorf("the phone of %s: %v", m.Name, err)
		}
	})
}

// pause lets the script's time pass.
func (u *unit) pause(d time.Duration) { pause(u.t.Context(), d) }

// await ends the run if a condition does not hold within the limit.
func (u *unit) await(limit time.Duration, what string, holds func() bool) {
	u.t.Helper()
	u.require(wait.For(limit, what, func() (bool, error) { return holds(), nil }))
}

func (u *unit) logConnections(when string) {
	u.t.Helper()
	var all []string
	for _, m := range u.members {
		connections, err := m.connections(u.t.Context())
		if err != nil {
			connections = fmt.Sprintf("%s(%v)", m.Name, err)
		}
		all = append(all, connections)
	}
	u.t.Logf("%s: channels and links: %s", when, strings.Join(all, " "))
}
