package week

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coder/websocket"

	"outrider/field-tests/exercise"
	"outrider/media/ptt"
	"outrider/mesh/identity"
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
	users []identity.UserID
	tasks sync.WaitGroup
	ctx   context.Context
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
		u := &speechUnit{t: t, squad: s, ctx: ctx, apis: make([]*wire.Client, nodes), users: make([]identity.UserID, nodes)}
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
	var session struct {
		Token  string
		UserID identity.UserID `json:"user_id"`
	}
	u.insist(i, "POST", "session", wire.Login{User: exercise.Name(i), Password: userPassword}, &session)
	u.apis[i].Token = session.Token
	u.insist(i, "GET", "session", nil, &session)
	u.users[i] = session.UserID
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

// A speechPage does what a browser does on a push-to-talk channel, without sound and encryption.
// Like a browser, it can play a speaker's packets only once it has that speaker's key.
type speechPage struct {
	u       *speechUnit
	conn    *websocket.Conn
	answers chan ptt.Event

	mu        sync.Mutex
	self      ptt.ID
	listeners []ptt.Listener
	told      map[ptt.ID]bool      // the pages that have this page's key
	keys      map[ptt.ID]time.Time // when the key of a page came
	speakers  map[ptt.ID]ptt.ID    // by spurt
	packets   map[ptt.ID][][2]time.Time
	heardBy   map[ptt.ID]int
	arrivals  map[string]time.Time // of texts and files
}

// listen opens the room's channel at each member's node.
func (u *speechUnit) listen(room string, members []int) (pages []*speechPage) {
	for _, i := range members {
		header := http.Header{"Authorization": {"Bearer " + u.apis[i].Token}, "Outrider-Rooms": {"1"}}
		conn, _, err := websocket.Dial(u.ctx, "ws://outrider/v1/rooms/"+room+"/net", &websocket.DialOptions{HTTPClient: u.apis[i].HTTP, HTTPHeader: header})
		u.must(err)
		p := &speechPage{
			u: u, conn: conn, answers: make(chan ptt.Event, 64), told: map[ptt.ID]bool{}, keys: map[ptt.ID]time.Time{}, speakers: map[ptt.ID]ptt.ID{},
			packets: map[ptt.ID][][2]time.Time{}, heardBy: map[ptt.ID]int{}, arrivals: map[string]time.Time{},
		}
		key := make([]byte, ptt.KeyBytes)
		rand.Read(key)
		p.say(object{"type": "listen", "user": u.users[i], "key": key})
		u.tasks.Go(p.read)
		events, err := u.apis[i].Send(u.ctx, wire.Request{Method: "GET", Path: "/v1/events"})
		u.must(err)
		u.tasks.Go(func() {
			defer events.Body.Close()
			_ = wire.ReadEvents(events.Body, p.noteMessage) // it ends with the test
		})
		pages = append(pages, p)
	}
	return pages
}

func (p *speechPage) noteMessage(e wire.Event) (bool, error) {
	var m wire.Message
	if json.Unmarshal(e.Data, &m) != nil {
		return true, nil
	}
	key := ""
	if m.Text != nil {
		key = *m.Text
	} else if m.File != nil && m.File.Complete {
		key = m.File.Name
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.arrivals[key] = cmp.Or(p.arrivals[key], time.Now())
	return true, nil
}

func (p *speechPage) arrival(key string) time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.arrivals[key]
}

func (p *speechPage) say(o object) {
	b, _ := json.Marshal(o)
	_ = p.conn.Write(p.u.ctx, websocket.MessageText, b) // a closed socket shows as missing speech
}

func (p *speechPage) read() {
	defer p.conn.CloseNow()
	for {
		kind, b, err := p.conn.Read(p.u.ctx)
		if err != nil {
			return
		}
		e := ptt.Event{Type: "packet", Packet: b}
		if kind == websocket.MessageText && json.Unmarshal(b, &e) != nil {
			p.u.t.Errorf("the node sends %q", b)
		}
		p.note(e)
		switch {
		case e.Type == "beat":
			p.say(object{"type": "beat"})
		case e.Type == "end" && e.Whole:
			p.say(object{"type": "heard", "spurt": e.Spurt})
		case e.Type == "granted" || e.Type == "busy" || e.Type == "lost":
			p.answers <- e
		}
	}
}

func (p *speechPage) note(e ptt.Event) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch e.Type {
	case "people":
		p.self, p.listeners = e.Page, e.Listeners
	case "box":
		p.keys[e.Page] = cmp.Or(p.keys[e.Page], time.Now())
	case "start":
		p.speakers[e.Spurt] = e.Page
	case "heard":
		p.heardBy[e.Spurt] += len(e.Users)
	case "packet":
		spurt, spoken := ptt.ID(e.Packet), time.Unix(0, int64(binary.BigEndian.Uint64(e.Packet[8:])))
		p.packets[spurt] = append(p.packets[spurt], [2]time.Time{spoken, time.Now()})
	}
}

func (p *speechPage) listening() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.listeners)
}

// handOutKey sends a box to each listener that has none from this page.
func (p *speechPage) handOutKey() {
	var boxes []ptt.Box
	p.mu.Lock()
	for _, l := range p.listeners {
		if l.Page != p.self && !p.told[l.Page] {
			p.told[l.Page] = true
			boxes = append(boxes, ptt.Box{To: l.Page, Box: make([]byte, 52)})
		}
	}
	p.mu.Unlock()
	p.say(object{"type": "boxes", "boxes": boxes})
}

// A spoken is the outcome of one press of the button.
type spoken struct {
	id      ptt.ID
	by      *speechPage
	packets int
	refusal string // the type and reason of the event that took the speaker off the air
}

func (p *speechPage) speak(d time.Duration) spoken {
	s := spoken{by: p}
	rand.Read(s.id[:])
	p.say(object{"type": "press", "spurt": s.id})
	e := <-p.answers
	if e.Type == "granted" {
		p.handOutKey()
	}
	for end := time.Now().Add(d); e.Type == "granted" && time.Now().Before(end); s.packets++ {
		time.Sleep(time.Duration(e.Bundle) * ptt.Frame)
		packet := make([]byte, e.Bundle*ptt.FrameBytes+20)
		binary.BigEndian.PutUint64(packet, uint64(time.Now().UnixNano()))
		_ = p.conn.Write(p.u.ctx, websocket.MessageBinary, packet)
		if len(p.answers) > 0 {
			e = <-p.answers
		}
	}
	if e.Type != "granted" {
		s.refusal = e.Type + " " + e.Reason
	}
	p.say(object{"type": "release", "whole": true})
	return s
}

// delays returns for each listener and packet the time from the speaker's browser until it could
// be played, or exercise.Never.
func (s spoken) delays(pages []*speechPage) (all []time.Duration) {
	for _, p := range pages {
		p.mu.Lock()
		key, got := p.keys[p.speakers[s.id]], p.packets[s.id]
		p.mu.Unlock()
		for i := 0; i < s.packets && p != s.by; i++ {
			if i < len(got) && !key.IsZero() {
				all = append(all, max(got[i][1].Sub(got[i][0]), key.Sub(got[i][0])))
			} else {
				all = append(all, exercise.Never)
			}
		}
	}
	slices.Sort(all)
	return all
}

func (s spoken) confirmations() int {
	s.by.mu.Lock()
	defer s.by.mu.Unlock()
	return s.by.heardBy[s.id]
}

func percentile(sorted []time.Duration, p int) time.Duration {
	if len(sorted) == 0 {
		return 0
	}
	return sorted[(len(sorted)-1)*p/100].Round(10 * time.Millisecond)
}
