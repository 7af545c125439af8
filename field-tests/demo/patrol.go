package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"sync"
	"time"

	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
)

// Limits of what the demo sends in the unit.
const (
	scanBytes = 10_000_000 // about a minute and a half at linkRate
	maxScans  = 5
	maxChecks = 50
)

// A patrol is the work of the unit's users: a group chat, live positions and files.
type patrol struct {
	members []*member
	in      string             // the group
	chats   map[*member]string // the ID of the group's conversation on each node
	ledger  ledger

	mu     sync.Mutex // held while sending
	scans  int        // files sent
	checks int        // radio checks sent
}

// startPatrol returns once the opening chat has reached everybody and a file is on its way.
func startPatrol(ctx context.Context, members []*member) (*patrol, error) {
	p := &patrol{members: members, chats: map[*member]string{}}
	if err := forAll(members, func(m *member) error { return p.equip(ctx, m) }); err != nil {
		return nil, err
	}
	if err := p.createGroup(ctx); err != nil {
		return nil, err
	}
	if err := members[1].markMap(ctx); err != nil {
		return nil, err
	}
	for i, text := range []string{
		"Moving out. Report the route.",
		"The bridge is down. Meet at RV1.",
		"Copied. Terrain scan follows.",
	} {
		if err := p.send(ctx, members[i], text); err != nil {
			return nil, err
		}
		if err := p.ledger.await(ctx); err != nil {
			return nil, err
		}
	}
	if err := forAll(members, func(m *member) error { return p.readChat(ctx, m) }); err != nil {
		return nil, err
	}
	return p, p.sendScan(ctx)
}

// readChat marks the group's messages as read. The web app then opens the chat at its end, and
// follows new messages.
func (p *patrol) readChat(ctx context.Context, m *member) error {
	messages, err := m.messages(ctx, p.chats[m])
	for _, message := range messages {
		if message.Unread {
			err = errors.Join(err, m.API.Do(ctx, "POST", "/v1/messages/"+message.ID+"/read", nil, nil))
		}
	}
	return err
}

// equip gives a member the map, and shares its position once it can encrypt for the others.
func (p *patrol) equip(ctx context.Context, m *member) error {
	m.move(0)
	if err := m.addMap(ctx); err != nil {
		return err
	}
	err := scenario.Poll(ctx, "everybody's keys to reach "+m.Name, func() (bool, error) {
		users, err := m.API.Users(ctx)
		users = slices.DeleteFunc(users, func(u scenario.User) bool { return u.Name == m.user || !u.HasKeys })
		return len(users) == len(p.members)-1, err
	})
	if err != nil {
		return err
	}
	err = scenario.Poll(ctx, "a GPS fix on "+m.Name, func() (bool, error) {
		var at wire.Position
		err := m.API.Do(ctx, "GET", "/v1/position", nil, &at)
		return at.Fix != nil, err
	})
	if err != nil {
		return err
	}
	return m.sharePosition(ctx)
}

func (p *patrol) createGroup(ctx context.Context) error {
	var g wire.Room
	request := wire.NewRoom{RoomSettings: wire.RoomSettings{Title: new("Patrol")}, Group: true, Members: scenario.People[1:]}
	if err := p.members[0].API.Do(ctx, "POST", "/v1/rooms", request, &g); err != nil {
		return err
	}
	p.in = g.In
	for _, m := range p.members {
		err := scenario.Poll(ctx, "the group to reach "+m.Name, func() (bool, error) {
			err := m.API.Do(ctx, "GET", "/v1/rooms/"+p.in, nil, &g)
			return err == nil && g.MayWrite, err
		})
		if err != nil {
			return err
		}
		p.chats[m] = g.Conversation
	}
	return nil
}

// work moves the users until ctx ends. It also notes deliveries, since a visitor may later
// delete a message.
func (p *patrol) work(ctx context.Context) {
	start := time.Now()
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		for _, m := range p.members {
			m.move(time.Since(start))
		}
		_ = p.ledger.check(ctx) // messages may wait until the demo ends
	}
}

func (p *patrol) send(ctx context.Context, from *member, text string) error {
	if err := from.API.Do(ctx, "POST", "/v1/messages", wire.NewText{Draft: wire.Draft{In: p.in}, Text: text}, nil); err != nil {
		return err
	}
	p.expect(from, content{text: text})
	return nil
}

func (p *patrol) expect(from *member, c content) {
	for _, m := range p.members {
		if m != from {
			p.ledger.expect(delivery{content: c, reader: m, chat: p.chats[m]})
		}
	}
}

// sendCheck sends a numbered text from Alice.
func (p *patrol) sendCheck(ctx context.Context) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.checks == maxChecks {
		return fmt.Errorf("this button sends at most %d texts; write in Alice's chat instead", maxChecks)
	}
	p.checks++
	return p.send(ctx, p.members[0], fmt.Sprintf("Radio check %d. Do you read me?", p.checks))
}

// sendScan sends a file from Carol, unless one is on its way or maxScans have been sent.
func (p *patrol) sendScan(ctx context.Context) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.scans == maxScans || p.ledger.awaitsFile() {
		return nil
	}
	p.scans++
	carol := p.members[2]
	name := fmt.Sprintf("terrain-scan-%d.bin", p.scans)
	data := make([]byte, scanBytes)
	rand.Read(data)
	query := url.Values{"in": {p.in}, "name": {name}}
	if err := carol.API.Do(ctx, "POST", "/v1/files?"+query.Encode(), bytes.NewReader(data), nil); err != nil {
		return err
	}
	p.expect(carol, fileContent(name, data))
	return nil
}

// A textStatus says which recipients have confirmed a text.
type textStatus struct {
	Text    string   `json:"text"`
	Reached []string `json:"reached,omitempty"`
	Waiting []string `json:"waiting,omitempty"`
}

// lastText returns the status of Alice's latest text in the group, or nil if there is none.
func (p *patrol) lastText(ctx context.Context) (*textStatus, error) {
	alice := p.members[0]
	messages, err := alice.messages(ctx, p.chats[alice])
	for _, m := range slices.Backward(messages) {
		if !m.Outgoing || m.Type != "text" || len(m.Readers) == 0 {
			continue
		}
		status := &textStatus{Text: m.Words()}
		for _, r := range m.Readers {
			if r.State == "delivered" || r.State == "read" {
				status.Reached = append(status.Reached, capital(r.Name))
			} else {
				status.Waiting = append(status.Waiting, capital(r.Name))
			}
		}
		slices.Sort(status.Reached)
		slices.Sort(status.Waiting)
		return status, nil
	}
	return nil, err
}
