package week

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"outrider/field-tests/exercise"
	"outrider/node"
	"outrider/node/api/wire"
	"outrider/node/home"
)

// A speechNet is a radio channel between some nodes of a speechUnit.
type speechNet struct {
	exercise.Radio
	nodes   []int
	reach   int // nodes stand in a line and hear so many to each side; 0 for all
	channel *exercise.Channel
}

// A speechUnit is whole nodes on radio nets, in virtual time.
type speechUnit struct {
	t     *testing.T
	squad *Squad
	nets  []*speechNet
	apis  []*wire.Client
	tasks sync.WaitGroup
	ctx   context.Context

	arrivals sync.Map // the time of each delivery
}

// withSpeechUnit enrols the nodes on a wire, and stops them after play.
func withSpeechUnit(t *testing.T, nodes int, seed uint64, play func(*speechUnit)) {
	home.SealAtFloor()
	dir, pool := scratch(t), newRealTimePool()
	defer pool.close()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(began))
		ctx, cancel := context.WithCancel(t.Context())
		s, err := newSquad(ctx, dir, exercise.Plan{Nodes: nodes - 1, Seed: seed}, pool, slog.New(slog.DiscardHandler))
		u := &speechUnit{t: t, squad: s, ctx: ctx, apis: make([]*wire.Client, nodes)}
		u.must(err)
		defer func() {
			cancel()
			u.tasks.Wait()
			u.stop()
		}()
		u.must(s.Tune(exercise.Radio{}, func(int, int) bool { return true }))
		u.start(0)
		for i := 1; i < nodes; i++ {
			var invitation struct{ Link, Password string }
			u.insist(0, "POST", "network/users", object{"name": exercise.Name(i), "admin_password": adminPassword, "addrs": []string{exercise.Addr(0).String() + ":7410"}}, &invitation)
			u.must(s.Join(ctx, i, invitation.Link, invitation.Password))
			u.start(i)
		}
		time.Sleep(30 * time.Second)
		play(u)
	})
}

func (u *speechUnit) must(err error) {
	u.t.Helper()
	if err != nil {
		u.t.Fatal(err)
	}
}

// await returns how long it took until something held.
func (u *speechUnit) await(what string, most time.Duration, ok func() bool) time.Duration {
	u.t.Helper()
	start := time.Now()
	for ; !ok(); time.Sleep(100 * time.Millisecond) {
		if time.Since(start) > most {
			u.t.Fatalf("%s: not within %v", what, most)
		}
	}
	return time.Since(start)
}

// insist repeats a request until the node has heard of the room or the person in question.
func (u *speechUnit) insist(i int, method, path string, in, out any) {
	u.t.Helper()
	err := u.apis[i].Do(u.ctx, method, "/v1/"+path, in, out)
	for end := time.Now().Add(5 * time.Minute); err != nil && time.Now().Before(end); {
		time.Sleep(time.Second)
		err = u.apis[i].Do(u.ctx, method, "/v1/"+path, in, out)
	}
	u.must(err)
}

func (u *speechUnit) start(i int) {
	api, err := u.squad.Start(u.ctx, i)
	u.must(err)
	u.apis[i] = &wire.Client{HTTP: api.HTTP, Rooms: true}
	u.await("enrolment", 5*time.Minute, func() bool {
		var health struct{ Enrolled bool }
		return api.Do(u.ctx, "GET", "/v1/health", nil, &health) == nil && health.Enrolled
	})
	var session struct{ Token string }
	u.insist(i, "POST", "session", wire.Login{User: exercise.Name(i), Password: userPassword}, &session)
	u.apis[i].Token = session.Token
}

func (u *speechUnit) stop() {
	for i, api := range u.apis {
		if api != nil {
			u.apis[i] = nil
			u.must(u.squad.Stop(i, false))
		}
	}
}

// room founds a room in which everybody has written.
func (u *speechUnit) room(members []int) string {
	var names []string
	for _, i := range members[1:] {
		names = append(names, exercise.Name(i))
	}
	var room struct{ In string }
	u.insist(members[0], "POST", "rooms", object{"title": fmt.Sprint("Net ", members), "members": names}, &room)
	for _, i := range members {
		u.insist(i, "POST", "messages", object{"in": room.In, "text": "here"}, nil)
	}
	time.Sleep(time.Minute)
	return room.In
}

// deploy restarts the nodes on their nets. Only the given pairs keep their wire.
func (u *speechUnit) deploy(nets []*speechNet, wired ...[2]int) {
	u.stop()
	u.nets = nets
	boards := u.squad.w.boards
	u.must(u.squad.Tune(exercise.Radio{}, func(a, b int) bool {
		return slices.Contains(wired, [2]int{a, b}) || slices.Contains(wired, [2]int{b, a})
	}))
	for k, n := range nets {
		n.channel = exercise.NewChannel(len(boards), uint64(k+1))
		n.tune()
	}
	for i, b := range boards {
		equip := b.adjustOptions
		b.adjustOptions = func(o *node.Options, l *nodeRun) {
			equip(o, l)
			o.Around.Interfaces = func() []node.Interface { return interfacesOf(i, nets) }
		}
		u.start(i)
	}
	time.Sleep(90 * time.Second)
}

func (n *speechNet) tune() {
	n.channel.Tune(n.Radio, func(a, b int) bool {
		i, j := slices.Index(n.nodes, a), slices.Index(n.nodes, b)
		return i >= 0 && j >= 0 && (n.reach == 0 || max(i-j, j-i) <= n.reach)
	})
}

func interfacesOf(i int, nets []*speechNet) (list []node.Interface) {
	for k, n := range nets {
		if slices.Contains(n.nodes, i) {
			open := func() (node.Socket, error) { return n.channel.Open(i), nil }
			list = append(list, node.Interface{Name: fmt.Sprint("air", k), Addr: netip.PrefixFrom(exercise.Addr(i), 24), MTU: 1500, Open: open})
		}
	}
	return list
}

// load returns the per cent of airtime that each net uses during some work.
func (u *speechUnit) load(work func()) (percent []float64) {
	start := time.Now()
	for _, n := range u.nets {
		air, _ := n.channel.Counters()
		percent = append(percent, air.Seconds())
	}
	work()
	for k, n := range u.nets {
		air, _ := n.channel.Counters()
		percent[k] = 100 * (air.Seconds() - percent[k]) / time.Since(start).Seconds()
	}
	return percent
}

// every does something beside the test, until that ends.
func (u *speechUnit) every(first, period time.Duration, do func()) {
	u.tasks.Go(func() {
		for wait := first; ; wait = period {
			select {
			case <-time.After(wait):
				do()
			case <-u.ctx.Done():
				return
			}
		}
	})
}

// patrol has the members share their positions every 30 s.
func (u *speechUnit) patrol(room string, members []int) {
	for k, i := range members {
		api, sharing := u.apis[i], false
		u.every(time.Duration(k)*30*time.Second/time.Duration(len(members)), 30*time.Second, func() {
			err := api.Do(u.ctx, "PUT", "/v1/locations/live/position", object{"lat": 48 + time.Since(began).Hours(), "lon": 11.5, "accuracy_m": 8}, nil)
			if err == nil && !sharing {
				err = api.Do(u.ctx, "POST", "/v1/locations/live", object{"in": room, "for_s": 3600, "every_s": 30, "source": "device"}, nil)
			}
			sharing = true
			if err != nil && u.ctx.Err() == nil {
				u.t.Error(err)
			}
		})
	}
}

// listen opens the room's channel at each member's node.
func (u *speechUnit) listen(room string, members []int) (pages []*exercise.Talker) {
	for _, i := range members {
		p, err := exercise.OpenTalker(u.ctx, u.apis[i], room)
		u.must(err)
		u.tasks.Go(func() {
			<-u.ctx.Done()
			p.Close()
		})
		pages = append(pages, p)
	}
	return pages
}

// watch notes when texts and files arrive at the members' nodes.
func (u *speechUnit) watch(members []int) {
	for _, i := range members {
		events, err := u.apis[i].Send(u.ctx, wire.Request{Method: "GET", Path: "/v1/events"})
		u.must(err)
		u.tasks.Go(func() {
			defer events.Body.Close()
			_ = wire.ReadEvents(events.Body, func(e wire.Event) (bool, error) { // it ends with the test
				u.noteMessage(i, e)
				return true, nil
			})
		})
	}
}

type delivery struct {
	node int
	key  string // the text, or the file's name
}

func (u *speechUnit) noteMessage(i int, e wire.Event) {
	var m wire.Message
	switch {
	case json.Unmarshal(e.Data, &m) != nil:
	case m.Text != nil:
		u.arrivals.LoadOrStore(delivery{i, *m.Text}, time.Now())
	case m.File != nil && m.File.Complete:
		u.arrivals.LoadOrStore(delivery{i, m.File.Name}, time.Now())
	}
}

// awaitArrival returns when a text or file arrived at a watched node.
func (u *speechUnit) awaitArrival(i int, key string, most time.Duration) time.Time {
	u.t.Helper()
	var at any
	u.await(key, most, func() (ok bool) {
		at, ok = u.arrivals.Load(delivery{i, key})
		return ok
	})
	return at.(time.Time)
}
