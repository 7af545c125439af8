package scenario

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"
)

// The content that the story's users send. StoryBytes is the size of the file.
const (
	StoryText  = "Bridge at the ford is out. Use the northern track."
	StoryReply = "Understood, northern track. Moving at dusk."
	StoryNote  = "rally point by the old kiln"
	StoryFile  = "route-overlay-northern-track.kmz"
	StoryBytes = 5_000_000
	StoryLat   = 48.20817
	StoryLon   = 16.37382
)

// A Story is one run of the store-and-forward demo on three nodes. A text, a file and a
// position go from Alpha to Charlie, which never connect directly, and a reply comes back.
// Bravo relays everything, is connected to one of them at a time, and is killed once during the
// transfer. The Story prints events as they happen and counts the deliveries.
type Story struct {
	*Trio
	// Hears connects Bravo to the given node only. The default is Trio.BravoHears.
	Hears func(ctx context.Context, node string) error
	File  []byte // random content of the file that is sent

	// WithBravo can be set to false to run without the relay, so that nothing can arrive.
	WithBravo bool

	out   io.Writer
	start time.Time

	mu        sync.Mutex
	own       Tally             // the four messages of Play
	more      Tally             // messages of later steps, added by Count
	traffic   map[string]uint64 // bytes sent, by sender's name + receiver's name
	links     map[string]bool   // whether a link is up, by node name + peer ID
	durations []string          // lines for the summary, added by Took
	atClose   []func() error    // added by AtClose
	listeners sync.WaitGroup
	stop      context.CancelFunc
	alive     context.Context // cancelled by Close
}

// A Tally counts messages: those sent, those delivered, and those whose delivered content was
// compared with the original and is equal.
type Tally struct{ Sent, Delivered, Equal int }

// NewStory returns a Story that prints to out. The nodes of t must not be running yet.
func NewStory(ctx context.Context, t *Trio, out io.Writer) *Story {
	s := &Story{Trio: t, Hears: t.BravoHears, WithBravo: true, out: out, start: time.Now(), File: make([]byte, StoryBytes), traffic: map[string]uint64{}, links: map[string]bool{}}
	rand.Read(s.File)
	s.alive, s.stop = context.WithCancel(ctx)
	return s
}

// Close stops the nodes cleanly, and then calls the functions given to AtClose in reverse order.
func (s *Story) Close() error {
	s.stop()
	s.listeners.Wait()
	err := s.Trio.Stop()
	s.mu.Lock()
	after := s.atClose
	s.atClose = nil
	s.mu.Unlock()
	for i := len(after) - 1; i >= 0; i-- {
		err = errors.Join(err, after[i]())
	}
	return err
}

// AtClose registers f to be called after the nodes have stopped, for example to stop a server
// that they use. The server thus stays available to visitors with a browser.
func (s *Story) AtClose(f func() error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.atClose = append(s.atClose, f)
}

// Count adds t to the totals of Summary and Whole.
func (s *Story) Count(t Tally) {
	s.locked(func() {
		s.more.Sent += t.Sent
		s.more.Delivered += t.Delivered
		s.more.Equal += t.Equal
	})
}

// Play runs the story. Without Bravo nothing can arrive, and Play fails when ctx ends.
func (s *Story) Play(ctx context.Context) error {
	if err := s.Raise(ctx); err != nil {
		return err
	}
	if err := s.outbound(ctx); err != nil {
		return err
	}
	return s.inbound(ctx)
}

// Raise starts the nodes, whose users are logged in in the background. It first connects Bravo
// to Alpha, and then to Charlie, which Bravo does not know yet.
func (s *Story) Raise(ctx context.Context) error {
	if err := s.up(ctx, s.Alpha, s.People[0]); err != nil {
		return err
	}
	if s.WithBravo {
		if err := s.up(ctx, s.Bravo, s.People[1]); err != nil {
			return err
		}
		if err := s.Hears(ctx, s.AlphaID); err != nil {
			return err
		}
		if err := s.awaitLink(ctx, s.Bravo, s.AlphaID); err != nil {
			return err
		}
	}
	if err := s.awaitLogin(ctx, s.Alpha); err != nil {
		return err
	}
	if !s.WithBravo {
		return s.up(ctx, s.Charlie, s.People[2])
	}
	if err := s.Hears(ctx, s.CharlieID); err != nil {
		return err
	}
	return s.up(ctx, s.Charlie, s.People[2])
}

// awaitLogin waits until the user of b has a session.
func (s *Story) awaitLogin(ctx context.Context, b *Box) error {
	return Poll(ctx, "the user of "+b.Name+" to log in", func() (bool, error) {
		_, err := b.API.Users(ctx)
		return err == nil, err
	})
}

// up starts a node and prints its events. Unless user is empty, it logs the user in as soon as
// the node has made contact with its network.
func (s *Story) up(ctx context.Context, b *Box, user string) error {
	if err := b.Up(ctx); err != nil {
		return err
	}
	s.listeners.Add(1)
	go func() {
		defer s.listeners.Done()
		s.follow(b, user)
	}()
	return nil
}

// awaitLink waits until the link from b to node is up.
func (s *Story) awaitLink(ctx context.Context, b *Box, node string) error {
	return Poll(ctx, b.Name+" to meet its neighbour", func() (bool, error) {
		links, err := b.API.Links(ctx)
		for _, l := range links {
			if l.Node == node && l.Up {
				return true, nil
			}
		}
		return false, err
	})
}

// outbound sends the text, the file and the position, and relays them to Charlie. Alice has no
// other user's keys yet, so her node holds the messages until the keys arrive. Bravo is killed
// once, while it receives the file from Alpha.
func (s *Story) outbound(ctx context.Context) error {
	api := s.Alpha.API
	if _, err := api.Send(ctx, s.Carol, StoryText); err != nil {
		return err
	}
	if _, err := api.SendFile(ctx, s.Carol, StoryFile, bytes.NewReader(s.File)); err != nil {
		return err
	}
	if _, err := api.SendLocation(ctx, s.Carol, StoryLat, StoryLon, StoryNote); err != nil {
		return err
	}
	s.locked(func() { s.own.Sent += 3 })
	if s.WithBravo {
		if err := s.awaitLogin(ctx, s.Charlie); err != nil {
			return err
		}
		if err := s.keysAtBravo(ctx); err != nil {
			return err
		}
		if _, err := s.awaitDoneOrIdle(ctx, s.CharlieID, time.Second, func() (bool, error) { return false, nil }); err != nil {
			return err
		}
		if err := s.killDuringTransfer(ctx); err != nil {
			return err
		}
	}
	return s.Ferry(ctx, s.AlphaID, func() (bool, error) { return s.arrived(ctx) })
}

// keysAtBravo waits until Bravo has Carol's keys. Alpha cannot encrypt the messages before
// Bravo brings those keys.
func (s *Story) keysAtBravo(ctx context.Context) error {
	return Poll(ctx, "carol's keys to reach Bravo", func() (bool, error) {
		users, err := s.Bravo.API.Users(ctx)
		return slices.ContainsFunc(users, func(p User) bool { return p.ID == s.Carol && p.HasKeys }), err
	})
}

// killDuringTransfer connects Bravo to Alpha, kills Bravo once it has received a quarter of the
// file, and restarts it.
func (s *Story) killDuringTransfer(ctx context.Context) error {
	before, err := s.received(ctx) // before connecting, or the file may already have passed
	if err != nil {
		return err
	}
	if err := s.Hears(ctx, s.AlphaID); err != nil {
		return err
	}
	now := before
	err = Poll(ctx, "Bravo to take part of the file", func() (bool, error) {
		now, err = s.received(ctx)
		return now > before+StoryBytes/4, err
	})
	if err != nil {
		return err
	}
	s.countTraffic(ctx, s.Bravo)
	s.Bravo.Kill()
	s.locked(func() { delete(s.links, s.Bravo.Name+s.AlphaID) })
	s.Say("bravo", "killed (SIGKILL), %d bytes received from alpha", now)
	return s.up(ctx, s.Bravo, "")
}

// received returns the bytes that Bravo has received on its link to Alpha.
func (s *Story) received(ctx context.Context) (uint64, error) {
	links, err := s.Bravo.API.Links(ctx)
	for _, l := range links {
		if l.Node == s.AlphaID {
			return l.RxBytes, err
		}
	}
	return 0, err
}

// Sent returns the bytes that b has sent to node, by b's own counter.
func (s *Story) Sent(ctx context.Context, b *Box, node string) (uint64, error) {
	links, err := b.API.Links(ctx)
	for _, l := range links {
		if l.Node == node {
			return l.TxBytes, err
		}
	}
	return 0, err
}

// Ferry connects Bravo to Alpha and Charlie in turn, starting with the node ID first, until
// done returns true.
func (s *Story) Ferry(ctx context.Context, first string, done func() (bool, error)) error {
	sides := []string{s.AlphaID, s.CharlieID}
	if first == s.CharlieID {
		slices.Reverse(sides)
	}
	for turn := 0; ; turn++ {
		side := sides[turn%2]
		if s.WithBravo {
			if err := s.Hears(ctx, side); err != nil {
				return err
			}
		}
		// A TCP link that waits to retransmit looks idle, and can miss every one of many short contacts.
		idle := time.Second * time.Duration(1+turn/4)
		ok, err := s.awaitDoneOrIdle(ctx, side, idle, done)
		if ok || err != nil {
			return err
		}
	}
}

// Meet connects Bravo to one node, and waits until done returns true or the link is idle.
func (s *Story) Meet(ctx context.Context, node string, done func() (bool, error)) error {
	if err := s.Hears(ctx, node); err != nil {
		return err
	}
	_, err := s.awaitDoneOrIdle(ctx, node, time.Second, done)
	return err
}

// awaitDoneOrIdle waits until done returns true, or until Bravo's link to side is up and has
// carried nothing for the time idle. It reports whether done returned true.
func (s *Story) awaitDoneOrIdle(ctx context.Context, side string, idle time.Duration, done func() (bool, error)) (bool, error) {
	var last uint64
	still := time.Now()
	var finished bool
	err := Poll(ctx, "messages to arrive", func() (bool, error) {
		ok, err := done()
		if ok {
			finished = true
			return true, nil
		}
		if !s.WithBravo {
			return false, err
		}
		links, _ := s.Bravo.API.Links(ctx)
		var now uint64
		up := false
		for _, l := range links {
			if l.Node == side && l.Up {
				now, up = l.TxBytes+l.RxBytes, true
			}
		}
		if now != last || !up {
			last, still = now, time.Now()
		}
		return time.Since(still) > idle, err
	})
	return finished, err
}

// arrived reports whether Carol has all three messages, and counts those with the right content.
func (s *Story) arrived(ctx context.Context) (bool, error) {
	inbox, err := s.Charlie.API.Inbox(ctx)
	if err != nil {
		return false, err // Carol may not be logged in yet
	}
	here, equal := 0, 0
	for _, m := range inbox {
		switch {
		case m.From.Name != s.People[0]:
		case m.Type == "text":
			here++
			equal += btoi(m.Words() == StoryText)
		case m.Type == "location":
			here++
			equal += btoi(Near(m.Location.Lat, StoryLat) && Near(m.Location.Lon, StoryLon))
		case m.Type == "file" && m.File.Complete:
			here++
			ok, err := s.sameFile(ctx, m.ID)
			if err != nil {
				return false, err
			}
			equal += btoi(ok)
		}
	}
	s.locked(func() { s.own.Delivered, s.own.Equal = here, equal })
	return here == 3, nil
}

func (s *Story) sameFile(ctx context.Context, message string) (bool, error) {
	h := sha256.New()
	if err := s.Charlie.API.File(ctx, message, h); err != nil {
		return false, err
	}
	return [32]byte(h.Sum(nil)) == sha256.Sum256(s.File), nil
}

// inbound sends Carol's reply, and relays it and the delivery receipts to Alpha.
func (s *Story) inbound(ctx context.Context) error {
	reply, err := s.Charlie.API.Send(ctx, s.People[0], StoryReply)
	if err != nil {
		return err
	}
	s.locked(func() { s.own.Sent++ })
	err = s.Meet(ctx, s.CharlieID, func() (bool, error) {
		m, err := s.Charlie.API.Message(ctx, reply.ID)
		return m.State == "carried", err
	})
	if err != nil {
		return err
	}
	var counted bool
	return s.Ferry(ctx, s.AlphaID, func() (bool, error) {
		inbox, err := s.Alpha.API.Inbox(ctx)
		if err != nil {
			return false, err
		}
		answered, confirmed := false, 0
		for _, m := range inbox {
			if m.From.Name == s.People[2] && m.Words() == StoryReply {
				answered = true
			}
			if m.To.Name == s.People[2] && (m.State == "delivered" || m.State == "read") {
				confirmed++
			}
		}
		if answered && !counted {
			counted = true
			s.locked(func() { s.own.Delivered++; s.own.Equal++ })
		}
		return answered && confirmed == 3, nil
	})
}

// Total returns the counts of all messages so far.
func (s *Story) Total() Tally {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.total()
}

// total adds up what was counted; the caller holds mu.
func (s *Story) total() Tally {
	return Tally{s.own.Sent + s.more.Sent, s.own.Delivered + s.more.Delivered, s.own.Equal + s.more.Equal}
}

// Whole returns an error unless something was sent and all of it was delivered unchanged.
func (s *Story) Whole() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if all := s.total(); all.Sent == 0 || all.Delivered != all.Sent || all.Equal != all.Sent {
		return fmt.Errorf("scenario: of %d sent, %d were delivered and %d are equal", all.Sent, all.Delivered, all.Equal)
	}
	return nil
}

// Summary prints the message counts, the durations, and the bytes on each link by the nodes'
// own counters.
func (s *Story) Summary(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer cancel()
	s.countTraffic(ctx, s.Alpha, s.Bravo, s.Charlie)
	s.mu.Lock()
	defer s.mu.Unlock()
	all := s.total()
	fmt.Fprintf(s.out, "\nsent %d, delivered %d, contents equal %d, %.1f s\n", all.Sent, all.Delivered, all.Equal, time.Since(s.start).Seconds())
	for _, line := range s.durations {
		fmt.Fprintf(s.out, "  %s\n", line)
	}
	for _, l := range [][2]string{{"alpha", "bravo"}, {"bravo", "alpha"}, {"bravo", "charlie"}, {"charlie", "bravo"}, {"alpha", "charlie"}, {"charlie", "alpha"}} {
		fmt.Fprintf(s.out, "  %-7s -> %-7s %9d bytes\n", l[0], l[1], s.traffic[l[0]+l[1]])
	}
}

// countTraffic adds up what the nodes' links have carried since the nodes
// came up.
func (s *Story) countTraffic(ctx context.Context, boxes ...*Box) {
	names := map[string]string{s.AlphaID: "alpha", s.BravoID: "bravo", s.CharlieID: "charlie"}
	for _, b := range boxes {
		links, err := b.API.Links(ctx)
		if err != nil {
			continue // the node is down
		}
		s.mu.Lock()
		for _, l := range links {
			s.traffic[b.Name+names[l.Node]] += l.TxBytes
		}
		s.mu.Unlock()
	}
}

// Invite prints the addresses and the password with which a visitor can use the web apps.
func (s *Story) Invite() {
	fmt.Fprintf(s.out, "\nJoin in with a browser; the password of all three is: %s\n", UserPassword)
	for _, x := range []struct {
		b    *Box
		user string
	}{{s.Alpha, s.People[0]}, {s.Bravo, s.People[1]}, {s.Charlie, s.People[2]}} {
		fmt.Fprintf(s.out, "  %-8s %s  as %s\n", x.b.Name, x.b.PageURL(), x.user)
	}
	fmt.Fprintln(s.out, "Ctrl-C ends it.")
}

func (s *Story) locked(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

func btoi(b bool) int {
	if b {
		return 1
	}
	return 0
}

// Near reports whether two coordinates, in degrees, are equal within the precision of a sent
// position.
func Near(a, b float64) bool { return a-b < 1e-6 && b-a < 1e-6 }
