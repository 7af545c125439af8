package scenario

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"time"
)

// Say prints one line with the elapsed time and a node's name. Use it only for something that a
// node or a program has just reported, never for something expected.
func (s *Story) Say(box, format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	fmt.Fprintf(s.out, "%6.1f s  %-8s %s\n", time.Since(s.start).Seconds(), box, fmt.Sprintf(format, args...))
}

// Title prints a section heading.
func (s *Story) Title(title string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	fmt.Fprintf(s.out, "\n%s\n", title)
}

// Took records the duration of a section for the summary.
func (s *Story) Took(title string, d time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.durations = append(s.durations, fmt.Sprintf("%5.1f s  %s", d.Seconds(), title))
}

// follow prints the events of a node and of its user until the process exits. The user is
// logged in once the node has made contact with its network. The node closes its event streams
// at that moment, so a stream that ends is reopened.
func (s *Story) follow(b *Box, user string) {
	ctx, cancel := context.WithCancel(s.alive)
	defer cancel()
	exited := b.Exited()
	go func() {
		select {
		case <-exited:
		case <-ctx.Done():
		}
		cancel()
	}()
	var streams sync.WaitGroup
	streams.Go(func() {
		own := NewClient(b.Socket()) // without a session: the node's own events
		repeat(ctx, func() { _ = own.Events(ctx, func(e Event) { s.printLinkEvent(b, e) }) })
	})
	if user != "" {
		s.followUser(ctx, b, user)
	}
	streams.Wait()
}

// repeat calls f until ctx ends, at most every 50 ms.
func repeat(ctx context.Context, f func()) {
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for ctx.Err() == nil {
		f()
		select {
		case <-ctx.Done():
		case <-tick.C:
		}
	}
}

func (s *Story) followUser(ctx context.Context, b *Box, user string) {
	err := Poll(ctx, user+" to log in", func() (bool, error) {
		_, err := b.API.Login(ctx, user, UserPassword)
		return err == nil, err
	})
	if err != nil {
		return
	}
	s.Say(b.Name, "%s is logged in", user)
	shown := map[string]uint64{}
	repeat(ctx, func() { _ = b.API.Events(ctx, func(e Event) { s.printUserEvent(b, user, e, shown) }) })
}

// printLinkEvent prints a line when a link goes up or down.
func (s *Story) printLinkEvent(b *Box, e Event) {
	var l Link
	if e.Name != "link" || json.Unmarshal(e.Data, &l) != nil {
		return
	}
	name := b.Name + l.Node
	s.mu.Lock()
	before, known := s.links[name]
	s.links[name] = l.Up
	s.mu.Unlock()
	if known && before == l.Up || !known && !l.Up {
		return // only the link's blocking or class changed
	}
	names := map[string]string{s.AlphaID: "alpha", s.BravoID: "bravo", s.CharlieID: "charlie"}
	name = names[l.Node]
	if name == "" {
		name = "the stick" // a USB drive appears as a peer with its own key
	}
	word := "down"
	if l.Up {
		word = "up"
	}
	s.Say(b.Name, "link to %s %s (%s)", name, word, l.Class)
}

// printUserEvent prints a user's message, delivery state or file progress.
func (s *Story) printUserEvent(b *Box, user string, e Event, shown map[string]uint64) {
	var m Message
	if json.Unmarshal(e.Data, &m) != nil {
		return
	}
	what := m.Type
	switch {
	case m.Type == "file" && m.File != nil:
		what = fmt.Sprintf("file %s (%d bytes)", m.File.Name, m.File.Size)
	case m.Type == "location" && m.Location != nil:
		what = fmt.Sprintf("position %.5f %.5f", m.Location.Lat, m.Location.Lon)
	case m.Words() != "":
		what = fmt.Sprintf("%q", m.Words())
	}
	switch e.Name {
	case "message", "state":
		if m.From.Name == user {
			state := m.ID + what + m.State // several events may report it
			shown[state]++
			if shown[state] == 1 {
				s.Say(b.Name, "%s to %s: %s", what, m.To.Name, m.State)
			}
		} else if e.Name == "message" {
			s.Say(b.Name, "%s from %s, over %d links", what, m.From.Name, *m.Hops)
		}
	case "file":
		s.printProgress(b, m, shown)
	}
}

// printProgress prints a file's progress at each quarter. shown holds the last quarter printed
// for each message, or 5 once the file is complete.
func (s *Story) printProgress(b *Box, m Message, shown map[string]uint64) {
	if m.File == nil || m.File.Total == 0 {
		return
	}
	if quarter := m.File.Have * 4 / m.File.Total; quarter > shown[m.ID] || m.File.Complete && shown[m.ID] < 5 {
		shown[m.ID] = quarter + uint64(btoi(m.File.Complete))
		s.Say(b.Name, "file %s: %d of %d sealed bytes are here", m.File.Name, m.File.Have, m.File.Total)
	}
}
