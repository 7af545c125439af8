package feed

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"outrider/atak/cot"
	"outrider/atak/stream"
)

// A room is one group of a mesh in memory.
type room struct {
	mu     sync.Mutex
	clear  bool
	closed error // what every call fails with
	ears   []func(Word)
	log    []string // "show uid", "share uid", "say text"
	shared []cot.Event
}

// A node is a bridge in that room.
type node struct {
	*room
	devices map[string]string
	spare   Asker
}

func (r *room) feed(t *testing.T, entry string) (*Feed, *node) {
	spec, err := Parse(entry + "&name=f&group=G")
	if err != nil {
		t.Fatal(err)
	}
	if spec.Mesh < 0 {
		spec.Mesh = maxMesh
	}
	n := &node{room: r, devices: map[string]string{}}
	return &Feed{Spec: spec, Node: n, Losses: new(stream.Losses), Log: slog.New(slog.DiscardHandler)}, n
}

func (n *node) Gateway(_ string, hear func(Word)) Group {
	n.change(func() {
		if hear != nil {
			n.ears = append(n.ears, hear)
		}
	})
	return n.room
}

func (n *node) Holder(tls.ConnectionState, string) Group { return n.room }

func (n *node) Devices() (out map[string]string) {
	n.change(func() { out = maps.Clone(n.devices) })
	return out
}

func (n *node) Spare(has Asker) func() {
	n.change(func() { n.spare = has })
	return func() {}
}

func (r *room) change(do func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	do()
}

func (r *room) Look(context.Context) (id string, clear bool, err error) {
	r.change(func() { clear, err = r.clear, r.closed })
	return "room", clear, err
}

func (r *room) note(line string) (err error) {
	r.change(func() {
		if err = r.closed; err == nil {
			r.log = append(r.log, line)
		}
	})
	return err
}

func (r *room) Show(_ context.Context, e cot.Event) error { return r.note("show " + subjectUID(&e)) }

func (r *room) Share(_ context.Context, e cot.Event) error {
	r.change(func() { r.shared = append(r.shared, e) })
	r.says("OUTRIDER-gateway", e)
	return r.note("share " + subjectUID(&e))
}

func (r *room) Say(_ context.Context, text, once string) error {
	r.says("OUTRIDER-gateway", stream.Say("OUTRIDER-gateway", "gateway", once, text))
	return r.note("say " + text)
}

func (r *room) Reason(error) stream.Reason { return stream.Forbidden }
func (r *room) Close()                     {}

// says lets every gateway hear something.
func (r *room) says(from string, e cot.Event) {
	var ears []func(Word)
	clear := false
	r.change(func() { ears, clear = slices.Clone(r.ears), r.clear })
	for _, hear := range ears {
		hear(Word{e, "room", from, clear})
	}
}

// lines returns what the log has behind a verb, sorted.
func (r *room) lines(verb string) (out []string) {
	r.change(func() {
		for _, l := range r.log {
			if rest, ok := strings.CutPrefix(l, verb+" "); ok {
				out = append(out, rest)
			}
		}
	})
	slices.Sort(out)
	return out
}

var errOutside = errors.New("not a member")

func track(uid string) cot.Event { return stream.Now(uid, "a-n-A", 10*time.Second) }

func phone(uid string) cot.Event {
	return stream.Now(uid, "a-f-G-U-C", time.Minute, cot.E("contact", "callsign", uid, "endpoint", "192.0.2.9:4242:tcp"))
}

func marker(uid string) cot.Event { return stream.Now(uid, "b-m-p-s-m", time.Hour, cot.E("archive")) }

func want(t *testing.T, what string, got any, want string) {
	t.Helper()
	if fmt.Sprint(got) != want {
		t.Errorf("%s: %v, not %s", what, got, want)
	}
}

// running runs until the test ends, or stop is called.
func running(t *testing.T, run func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var all sync.WaitGroup
	all.Go(func() { run(ctx) })
	stop = func() { cancel(); all.Wait() }
	t.Cleanup(stop)
	return stop
}
