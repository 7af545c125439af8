package week

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"regexp"
	"slices"
	"testing"
	"time"

	"outrider/field-tests/exercise"
	"outrider/field-tests/takclient"
	simair "outrider/mesh/sim/air"
	"outrider/node/api/wire"
)

const (
	roomTitle = "Second Section"
	takUser   = 2
	textEvery = 2 * time.Minute
)

// TestSquadOnLoRa has a squad work on Meshtastic's long-fast alone, in a band with a duty cycle.
// A tenth of the frames is lost, and the ends of the squad do not hear each other. A node
// restarts, a member is removed from the room, and the revocation of that member's node changes
// the network secret. Four nodes play 24 minutes; with LORA_HOURS=24, eight play a day.
func TestSquadOnLoRa(t *testing.T) {
	if os.Getenv(radioEnv) == "" {
		t.Parallel()
		t.Log(radioProcess(t, t.Name(), "meshtastic"))
		return
	}
	nodes, length := 4, 24*time.Minute
	if os.Getenv("LORA_HOURS") != "" {
		nodes, length = 8, time.Duration(number(t, "LORA_HOURS"))*time.Hour
	}
	level := func(from, to int) (int, bool) { return 0, max(from-to, to-from) < nodes*3/4 }
	onRadios(t, nodes, simair.Config{Seed: 1, Loss: .1, Level: level}, func(r *radioUnit) {
		d := &loraDay{radioUnit: r, rand: rand.New(rand.NewPCG(1, 0)), stayers: r.people[:nodes-1], leaver: r.people[nodes-1]}
		d.garrison()
		defer d.tak.Close()
		d.cutWire()
		d.work(int(length / textEvery))
		d.verify()
	})
}

type loraDay struct {
	*radioUnit
	rand    *rand.Rand
	stayers []*person
	leaver  *person
	room    string
	tak     *takclient.Client
	inRoom  takclient.Received // a chat that the TAK user can answer
	texts   []loraText
	secret  string // written after the removal
}

type loraText struct {
	words   string
	at      time.Time
	readers []*person
	flash   bool
}

// garrison lets everybody write in the room and to the leader while there is a wire.
func (d *loraDay) garrison() {
	var members []string
	for _, p := range d.people[1:] {
		members = append(members, p.id.String())
	}
	var room struct{ In string }
	d.post(d.people[0], "rooms", object{"title": roomTitle, "members": members}, &room)
	d.room = room.In
	user := d.people[takUser]
	var pkg []byte
	d.post(user, "atak/clients", object{"name": user.name + " " + surname, "password": userPassword, "host": "127.0.0.1"}, &pkg)
	id, err := takclient.Import(pkg)
	d.must(err)
	d.tak, err = takclient.Dial(d.t.Context(), takclient.Options{
		Identity: id, Stream: "127.0.0.1:8089", UID: "ANDROID-0123456789abcdef", Callsign: user.name, Proto: true,
		Dial: func(ctx context.Context, _, _ string) (net.Conn, error) { return user.board.running().tak.dial(ctx) },
	})
	d.must(err)
	d.must(d.tak.Position(latitude, longitude))
	for i, p := range d.people {
		time.Sleep(20 * time.Second)
		if d.post(p, "messages", object{"in": d.room, "text": "here is " + p.name}, nil); i > 0 {
			d.post(p, "messages", object{"to": d.people[0].id.String(), "text": "ready"}, nil)
		}
	}
	d.inRoom, err = d.tak.Wait(d.t.Context(), "a text in the room", takclient.Text("here is "+d.people[0].name))
	d.must(err)
	time.Sleep(time.Minute)
}

func (d *loraDay) work(steps int) {
	leader, restarted := d.people[0], d.people[1]
	for step := range steps {
		switch step {
		case steps / 4:
			d.must(restarted.board.down())
			d.send(leader, restarted, false)
			time.Sleep(time.Minute)
			d.must(restarted.board.up())
			d.send(restarted, nil, false)
		case steps / 2:
			d.post(leader, "rooms/"+d.room+"/remove", object{"members": []string{d.leaver.id.String()}}, nil)
			d.secret = d.send(leader, nil, false)
		case steps * 3 / 4:
			d.post(leader, "network/revocations", object{"kind": "node", "who": d.leaver.board.id.String(), "admin_password": adminPassword}, nil)
		}
		order := d.rand.Perm(len(d.stayers))
		if from, to := d.stayers[order[0]], d.stayers[order[1]]; step%3 == 2 { // most pairs have to exchange keys first
			d.send(from, to, false)
		} else {
			d.send(from, nil, step%15 == 4)
		}
		d.inbox(d.stayers[step%len(d.stayers)], true)
		for range 4 {
			d.move()
			time.Sleep(textEvery / 4)
		}
	}
}

// move reports a position from TAK. Its latitude tells the time.
func (d *loraDay) move() {
	d.must(d.tak.Position(latitude+time.Since(d.begin).Hours()/10, longitude))
}

// send writes to one person, or else to the room.
func (d *loraDay) send(from, to *person, flash bool) string {
	text := loraText{words: fmt.Sprintf("%s, two vehicles at grid %06d, hold north of the ford and report (%d)", fillerText, d.rand.IntN(1e6), len(d.texts)), at: time.Now(), flash: flash}
	text.readers = slices.DeleteFunc(slices.Clone(d.stayers), func(p *person) bool { return p == from || to != nil && p != to })
	switch {
	case to != nil:
		d.post(from, "messages", object{"to": to.id.String(), "text": text.words}, nil)
	case flash:
		d.post(from, "messages", object{"in": d.room, "text": text.words, "precedence": "flash"}, nil)
	case from == d.people[takUser]:
		d.must(d.tak.Answer(d.inRoom, takclient.NewID(), text.words))
	default:
		d.post(from, "messages", object{"in": d.room, "text": text.words}, nil)
	}
	d.texts = append(d.texts, text)
	return text.words
}

// arrivals returns the delays of texts and of FLASH, and what has not arrived exactly once.
func (d *loraDay) arrivals() (delays map[bool]exercise.Delays, faults []string) {
	delays = map[bool]exercise.Delays{}
	for _, p := range d.stayers {
		if !d.hasNewSecret(p) {
			faults = append(faults, p.name+" lacks the new network secret")
		}
		got := d.inbox(p, true)
		for i, text := range d.texts {
			switch copies := got[text.words]; {
			case !slices.Contains(text.readers, p):
			case len(copies) != 1:
				faults = append(faults, fmt.Sprintf("%s has text %d %d times", p.name, i, len(copies)))
			case p == d.people[takUser] && d.shownInTAK(text.words) != 1:
				faults = append(faults, fmt.Sprintf("TAK shows text %d %d times", i, d.shownInTAK(text.words)))
			default:
				delays[text.flash] = append(delays[text.flash], copies[0].Received.Sub(text.at))
			}
		}
	}
	var list struct{ Messages []wire.Message }
	d.must(d.people[0].request(apiCall{method: "GET", path: "/v1/locations"}, &list))
	lately := latitude + (time.Since(d.begin)-20*time.Minute).Hours()/10
	if !slices.ContainsFunc(list.Messages, func(m wire.Message) bool { return m.Location != nil && m.Location.Lat > lately }) {
		faults = append(faults, "the leader has no recent position from TAK")
	}
	return delays, faults
}

// lateNote matches what the bridge puts before a text that was under way for five minutes or more.
var lateNote = regexp.MustCompile(`^\[written [^]]+ ago\] `)

func (d *loraDay) shownInTAK(words string) int {
	return len(d.tak.All(func(e takclient.Received) bool {
		return e.Type == "b-t-f" && e.Find("remarks") != nil && lateNote.ReplaceAllString(e.Find("remarks").Text, "") == words
	}))
}

func (d *loraDay) hasNewSecret(p *person) bool {
	return p.board.running().home.Network().Newest().Generation == d.boards[0].running().home.Network().Newest().Generation
}

func (d *loraDay) verify() {
	var delays map[bool]exercise.Delays
	var faults []string
	if !d.await(time.Minute, func() bool {
		d.move()
		delays, faults = d.arrivals()
		return len(faults) == 0
	}) {
		d.t.Error(faults)
	}
	d.must(d.leaver.login(d.leaver.board.running())) // an unused session ends within a day
	if len(d.inbox(d.leaver, false)[d.secret]) > 0 || d.hasNewSecret(d.leaver) {
		d.t.Error("the removed member reads on, or has the new network secret")
	}
	var peak float64
	for i, b := range d.boards {
		peak = max(peak, d.channel.PeakDuty(d.devices[i].Station))
		for _, plain := range slices.Concat(forbiddenInLogs, [][]byte{[]byte(roomTitle), b.id[:8], b.owner.id[:8]}) {
			if len(plain) >= 6 && d.channel.Contains(plain) { // fewer bytes turn up by chance
				d.t.Errorf("%q is on the air", plain)
			}
		}
	}
	if peak > 5 { // half of the band's 10 %: the rest is the device's own
		d.t.Errorf("a node sent for %.2f %% of an hour", peak)
	}
	var air time.Duration
	for _, f := range d.channel.Frames() {
		air += f.End - f.Start
	}
	text, flash := delays[false], delays[true]
	slices.Sort(text)
	slices.Sort(flash)
	fmt.Printf("%d texts, %d deliveries by %s; p50 %v, p95 %v, slowest %v; FLASH p50 %v, p95 %v; channel %.1f %% busy; highest duty cycle %.2f %%\n",
		len(d.texts), len(text)+len(flash), d.clock(), text.Percentile(50), text.Percentile(95), text.Percentile(100),
		flash.Percentile(50), flash.Percentile(95), 100*air.Seconds()/d.channel.Now().Seconds(), peak)
}
