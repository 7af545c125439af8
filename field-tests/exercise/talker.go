package exercise

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/coder/websocket"

	"outrider/node/api/wire"
)

// The sizes of the web app's push-to-talk. Package ptt is not imported, since its tests use Channel.
const (
	audioFrame      = 60 * time.Millisecond
	audioFrameBytes = 45
	sealBytes       = 20
	talkKeyBytes    = 65
	talkBoxBytes    = 52
	spurtIDBytes    = 8

	answerWait      = 10 * time.Second // for the node's answer to a press
	keyRequestPause = time.Second      // between two requests for one speaker's key
)

// A talkEvent is a message from the node to a page. Pages and spurts are named in hex.
type talkEvent struct {
	Type, Spurt, Page, Reason string
	Bundle                    int // audio frames in a packet
	Whole                     bool
	Box                       []byte // a key, or one byte that asks for it
	Listeners                 []struct{ Page string }
	Users                     []string
}

type talkPacket struct{ spoken, arrived time.Time }

// A Talker does what a browser does on a push-to-talk channel, without sound and encryption.
// Like a browser, it can play a speaker's packets only once it has that speaker's key, and asks for
// a key that it lacks.
type Talker struct {
	conn    *websocket.Conn
	answers chan talkEvent
	reading sync.WaitGroup

	mu        sync.Mutex
	self      string
	listeners []string
	told      map[string]bool         // the pages that have this page's key
	keys      map[string]time.Time    // when the key of a page came
	asked     map[string]time.Time    // when it was last requested
	speakers  map[string]string       // the page of each spurt
	packets   map[string][]talkPacket // by spurt
	heardBy   map[string]int          // by spurt
}

// OpenTalker opens a room's channel for the user who is logged in. The caller must call Close.
func OpenTalker(ctx context.Context, api *wire.Client, room string) (*Talker, error) {
	var session struct {
		UserID string `json:"user_id"`
	}
	if err := api.Do(ctx, "GET", "/v1/session", nil, &session); err != nil {
		return nil, err
	}
	header := http.Header{"Authorization": {"Bearer " + api.Token}, "Outrider-Rooms": {"1"}}
	conn, _, err := websocket.Dial(ctx, "ws://outrider/v1/rooms/"+room+"/net", &websocket.DialOptions{HTTPClient: api.HTTP, HTTPHeader: header})
	if err != nil {
		return nil, fmt.Errorf("push-to-talk: %w", err)
	}
	t := &Talker{
		conn: conn, answers: make(chan talkEvent, 64), told: map[string]bool{}, keys: map[string]time.Time{},
		asked: map[string]time.Time{}, speakers: map[string]string{}, packets: map[string][]talkPacket{}, heardBy: map[string]int{},
	}
	t.say(ctx, object{"type": "listen", "user": session.UserID, "key": randomBytes(talkKeyBytes)})
	t.reading.Go(func() { t.read(ctx) })
	return t, nil
}

// Close leaves the channel.
func (t *Talker) Close() {
	_ = t.conn.CloseNow() // the node may have closed it
	t.reading.Wait()
}

func randomBytes(n int) []byte {
	b := make([]byte, n)
	rand.Read(b)
	return b
}

func (t *Talker) say(ctx context.Context, o object) {
	b, _ := json.Marshal(o)
	_ = t.conn.Write(ctx, websocket.MessageText, b) // a closed socket shows as missing speech
}

func (t *Talker) read(ctx context.Context) {
	for {
		kind, b, err := t.conn.Read(ctx)
		var e talkEvent
		switch {
		case err != nil:
			return
		case kind == websocket.MessageBinary:
			t.notePacket(b)
			if page, due := t.keyToRequest(hex.EncodeToString(b[:spurtIDBytes])); due {
				t.sendBox(ctx, page, []byte{0})
			}
		case json.Unmarshal(b, &e) == nil:
			t.note(e)
			t.answer(ctx, e)
		}
	}
}

// notePacket takes a spurt's ID followed by a packet, which begins with the time when it was spoken.
func (t *Talker) notePacket(b []byte) {
	spurt, spoken := hex.EncodeToString(b[:spurtIDBytes]), time.Unix(0, int64(binary.BigEndian.Uint64(b[spurtIDBytes:])))
	t.mu.Lock()
	defer t.mu.Unlock()
	t.packets[spurt] = append(t.packets[spurt], talkPacket{spoken, time.Now()})
}

// keyToRequest returns the speaker of a spurt, and whether to ask for its key now.
func (t *Talker) keyToRequest(spurt string) (page string, due bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	page = t.speakers[spurt]
	due = t.keys[page].IsZero() && time.Since(t.asked[page]) >= keyRequestPause
	if due {
		t.asked[page] = time.Now()
	}
	return page, due
}

func (t *Talker) canPlay(spurt string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return !t.keys[t.speakers[spurt]].IsZero()
}

func (t *Talker) sendBox(ctx context.Context, page string, box []byte) {
	t.say(ctx, object{"type": "boxes", "boxes": []object{{"to": page, "box": box}}})
}

func (t *Talker) note(e talkEvent) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch e.Type {
	case "people":
		t.self, t.listeners = e.Page, nil
		for _, l := range e.Listeners {
			t.listeners = append(t.listeners, l.Page)
		}
	case "box":
		if len(e.Box) == talkBoxBytes {
			t.keys[e.Page] = cmp.Or(t.keys[e.Page], time.Now())
		}
	case "start":
		t.speakers[e.Spurt] = e.Page
	case "heard":
		t.heardBy[e.Spurt] += len(e.Users)
	}
}

func (t *Talker) answer(ctx context.Context, e talkEvent) {
	switch {
	case e.Type == "beat":
		t.say(ctx, object{"type": "beat"})
	case e.Type == "box" && len(e.Box) == 1:
		t.sendBox(ctx, e.Page, randomBytes(talkBoxBytes))
	case e.Type == "end" && e.Whole && t.canPlay(e.Spurt):
		t.say(ctx, object{"type": "heard", "spurt": e.Spurt})
	case e.Type == "granted" || e.Type == "busy" || e.Type == "lost":
		t.answers <- e // at most two for each press, and Speak takes those of earlier presses
	}
}

// Listeners counts the pages that this one sees on the channel, including itself.
func (t *Talker) Listeners() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.listeners)
}

// newBoxes returns a key for each listener that has none from this page.
func (t *Talker) newBoxes() (boxes []object) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, page := range t.listeners {
		if page != t.self && !t.told[page] {
			t.told[page] = true
			boxes = append(boxes, object{"to": page, "box": randomBytes(talkBoxBytes)})
		}
	}
	return boxes
}

// A Spurt is the outcome of one press of the button.
type Spurt struct {
	// Refusal is the type and reason of the event that refused or stopped the speaker, or empty.
	Refusal string

	id      string
	by      *Talker
	packets int // that the whole speech takes
}

// Speak holds the button for some time. It returns early if the speaker is refused or stopped.
func (t *Talker) Speak(ctx context.Context, d time.Duration) Spurt {
	s := Spurt{id: hex.EncodeToString(randomBytes(spurtIDBytes)), by: t}
	t.say(ctx, object{"type": "press", "spurt": s.id})
	defer t.say(ctx, object{"type": "release", "whole": true})
	e, answered := t.awaitAnswer(ctx, s.id, time.Now().Add(answerWait))
	period := time.Duration(cmp.Or(e.Bundle, 5)) * audioFrame
	s.packets = int(d / period)
	if !answered || e.Type != "granted" {
		s.Refusal = cmp.Or(e.Type, "no answer") + " " + e.Reason
		return s
	}
	t.say(ctx, object{"type": "boxes", "boxes": t.newBoxes()})
	due := time.Now()
	for range s.packets {
		due = due.Add(period)
		if lost, stopped := t.awaitStop(ctx, s.id, due); stopped {
			s.Refusal = lost.Type + " " + lost.Reason
			break
		}
		packet := randomBytes(e.Bundle*audioFrameBytes + sealBytes)
		binary.BigEndian.PutUint64(packet, uint64(time.Now().UnixNano()))
		if t.conn.Write(ctx, websocket.MessageBinary, packet) != nil {
			s.Refusal = "closed"
			break
		}
	}
	return s
}

// awaitStop returns the event that stops a speaker, if one comes in time. A further grant is none:
// it proposes another packet size, which a Talker does not take up within a spurt.
func (t *Talker) awaitStop(ctx context.Context, spurt string, deadline time.Time) (talkEvent, bool) {
	for {
		e, answered := t.awaitAnswer(ctx, spurt, deadline)
		if e.Type != "granted" {
			return e, answered
		}
	}
}

// awaitAnswer returns the node's next answer about a spurt, if one comes in time.
func (t *Talker) awaitAnswer(ctx context.Context, spurt string, deadline time.Time) (talkEvent, bool) {
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	for {
		select {
		case e := <-t.answers:
			if e.Spurt == spurt {
				return e, true
			}
		case <-ctx.Done():
			return talkEvent{}, false
		}
	}
}

// Delays has, for each packet and each listener but the speaker, the time from the speaker's browser
// until the packet could be played. Speech that was refused or is missing counts as Never.
func (s Spurt) Delays(listeners []*Talker) (d Delays) {
	for _, t := range listeners {
		if t != s.by {
			d = append(d, t.delays(s)...)
		}
	}
	slices.Sort(d)
	return d
}

func (t *Talker) delays(s Spurt) Delays {
	t.mu.Lock()
	defer t.mu.Unlock()
	d := slices.Repeat(Delays{Never}, s.packets)
	if key, ok := t.keys[t.speakers[s.id]]; ok {
		for i, p := range t.packets[s.id] {
			d[i] = max(p.arrived.Sub(p.spoken), key.Sub(p.spoken))
		}
	}
	return d
}

// Confirmations counts the users who have told the speaker that they heard all of the spurt.
func (s Spurt) Confirmations() int {
	s.by.mu.Lock()
	defer s.by.mu.Unlock()
	return s.by.heardBy[s.id]
}
