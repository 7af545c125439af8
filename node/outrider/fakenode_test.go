package main

import (
	"context"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"outrider/mesh/bundle"
	"outrider/mesh/crowd"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
	"outrider/node/api"
	"outrider/node/api/apitest"
	"outrider/node/api/listen"
	"outrider/node/chat"
	"outrider/node/outrider/internal/cli"
)

// The scripts talk to the real API server over a real socket, with package apitest behind it.

var (
	alice = identity.UserID{1}
	bravo = identity.UserID{2}
	nodeA = identity.NodeID{0xa}
	nodeB = identity.NodeID{0xb}
	aTime = time.Date(2026, 3, 4, 5, 6, 7, 0, time.UTC)
)

// hostile is a name as nobody's name should be.
const hostile = "Ev\x1b[31mil\u202ename\n"

// startNode serves the API on the folder of the script: node [variant...], see newFakeNode.
func startNode(ts *testscript.TestScript, neg bool, args []string) {
	ln, err := listen.Socket(filepath.Join(ts.Getenv("OUTRIDER_DIR"), cli.SocketName))
	ts.Check(err)
	n := newFakeNode(args...)
	munich := apitest.NewPosition(apitest.Fixed(48.137154, 11.576124, 6.5, aTime), func() time.Time { return aTime }, func(in identity.Conversation) (chat.Person, error) {
		return chat.Person{ID: in.User(), Name: hostile}, nil
	})
	page, err := net.Listen("tcp", "127.0.0.1:0")
	ts.Check(err)
	_, port, err := net.SplitHostPort(page.Addr().String())
	ts.Check(err)
	ts.Setenv("PAGEPORT", port)
	accounts := &fakeAccounts{}
	s := api.New(api.Config{Socket: ln, Pages: []listen.Page{{Listener: page}}, Chat: n, Node: n, Position: munich, Hub: n.hub, Features: []api.Feature{
		api.ServeProvision(n), api.ServeAccounts(accounts), api.ServePage(accounts), api.ServeATAK(fakeATAK{}), api.ServeCore(fakeCore{}), api.ServeConfigs(fakeConfigs{}),
	}})
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- s.Run(ctx) }()
	ts.Defer(func() {
		cancel()
		ts.Check(<-done)
	})
}

// fakeNode adds provisioning to the shared fake.
type fakeNode struct {
	*apitest.Node
	alice    *apitest.User
	hub      *api.Hub
	variants []string
}

// newFakeNode has these variants: full (its disk), failing (FLASH messages), alone, near
// (the peer is reachable but not linked), member (no admin key) and namesakes.
func newFakeNode(variants ...string) *fakeNode {
	n := &fakeNode{hub: api.NewHub(), variants: variants}
	other := chat.Person{ID: bravo, Name: hostile}
	n.alice = apitest.NewUser(apitest.UserState{
		Self:   chat.Person{ID: alice, Name: "alice"},
		People: []chat.Person{{ID: bravo, Name: "bravo", HasKeys: true, Devices: 1, Fingerprint: "00000 11111"}, {ID: identity.UserID{3}, Name: hostile}},
		Rooms: []chat.Room{{
			In: identity.Conversation{Kind: chat.KindRoom, ID: [16]byte{1}}, Settings: room.Settings{Title: "Convoy", Description: hostile}, Role: room.Member,
			Members: []chat.RoomMember{{Person: other, Role: room.Owner, AddedBy: other}},
			Steps:   []chat.RoomStep{{Change: room.Change{Kind: envelope.OpAdd}, By: other, People: []chat.Person{other}}},
		}},
		Messages: []chat.Message{{
			ID: chat.MessageID{1}, Conversation: chat.ConversationID(bravo), In: identity.With(bravo), From: chat.Person{ID: bravo, Name: "bravo"},
			Type: chat.TypeText, Text: "radio check", Sent: aTime, State: chat.StateDelivered, Unread: true,
		}},
		Why: chat.Why{
			Summary: chat.Sentence{Code: "state_queued"}, Facts: []chat.Sentence{{Code: "keys_none", Args: map[string]any{"name": hostile}}},
			Next: chat.Sentence{Code: "next_queued"}, Todo: chat.Sentence{Code: "move_closer"},
		},
		Sending: n.sending, Notify: n.hub.Update,
	})
	s := apitest.NodeState{
		Users: []api.User{n.alice}, Password: "open sesame",
		Hosted: []chat.Hosted{{User: alice, Name: "alice", Unlocked: true}, {User: bravo, Name: hostile, Waiting: 2}},
		Banner: chat.Banner{State: chat.BannerAlone, CoreLast: aTime},
		Status: api.Status{Node: nodeA, Name: "alpha", Version: "1.2.3", Uptime: 90 * time.Second, Bundles: 3, Bytes: 4096, LimitBytes: 2e9, Contacts: 1, Refused: []crowd.Report{
			{Listener: "page"}, {Listener: "mesh", Refused: 14},
			{Listener: "metrics", Refused: 210, Offenders: []crowd.Offender{{Who: "uid 1000", Refused: 210, Last: aTime}}},
		}},
	}
	if !n.is("alone") {
		s.Banner = chat.Banner{State: chat.BannerContact, Contacts: 1}
		s.Status.Network, s.Status.NetworkName = identity.NetworkID{5}, "eagle"
		s.Peers = []api.Peer{{ID: nodeB, Name: hostile, Addrs: []string{"192.168.7.2:7411"}, Up: !n.is("near"), InReach: n.is("near"), LastHeard: aTime}}
		s.Links = []api.Link{
			{Peer: identity.NodeID{0xc}, Name: "charlie", Class: "radio", LastHeard: aTime},
			{Peer: nodeB, Name: "bravo", Addr: "192.168.7.2:7411", Class: "lan", Up: true, Since: aTime, TxBytes: 1234567, RxBytes: 89, RateBps: 256_000},
		}
		s.Contacts = []api.Contact{
			{Peer: nodeB, Name: hostile, Class: "lan", Start: aTime.Add(time.Hour), TxBytes: 1234567, RxBytes: 89, Times: 2},
			{Peer: identity.NodeID{0xc}, Name: "charlie", Class: "radio", Start: aTime, End: aTime.Add(90 * time.Second), Times: 1},
		}
	}
	if n.is("namesakes") {
		s.Users = append(s.Users, apitest.NewUser(apitest.UserState{Self: chat.Person{ID: identity.UserID{9}, Name: "alice"}}))
		s.Hosted = []chat.Hosted{{User: alice, Name: "alice"}, {User: bravo, Name: "bravo"}, {User: identity.UserID{9}, Name: "alice"}}
	}
	n.Node = apitest.NewNode(s)
	return n
}

func (n *fakeNode) is(variant string) bool { return slices.Contains(n.variants, variant) }

func (n *fakeNode) sending(m *chat.Message) error {
	m.Sent, m.Expires = aTime, aTime.Add(time.Hour)
	switch {
	case n.is("full"):
		return fmt.Errorf("%w: 0 bytes left", chat.ErrFull)
	case n.is("failing") && m.Precedence == bundle.Flash:
		m.State, m.Reason = chat.StateFailed, chat.Reason{Code: "expired_key", Text: "the key is too old", Hint: "recall it and send it again"}
	case m.File != nil && strings.HasPrefix(m.File.Name, "half"):
		m.File.Have, m.File.Total, m.File.Complete = 5, 10, false
	}
	return nil
}

func (n *fakeNode) Network(context.Context) (api.Network, error) {
	if n.is("alone") {
		return api.Network{}, api.ErrNoNetwork
	}
	return api.Network{ID: identity.NetworkID{5}, Name: "eagle", Admin: !n.is("member")}, nil
}

func (n *fakeNode) AddUser(_ context.Context, u api.NewUser) (api.AddedUser, error) {
	switch {
	case string(u.AdminPassword) != "admin secret":
		return api.AddedUser{}, chat.ErrPassword
	case u.Name == "alice":
		return api.AddedUser{}, fmt.Errorf("%w: a user of that name", api.ErrConflict)
	case u.Here:
		return api.AddedUser{Name: u.Name, User: bravo}, nil
	}
	return api.AddedUser{Name: u.Name, Link: "outrider://c/#or1running", Password: "six words", Expires: aTime.Add(u.TTL), Addrs: u.Addrs}, nil
}

func (n *fakeNode) Join(_ context.Context, j api.NewJoin) (api.Joined, error) {
	if string(j.Password) != "link password" {
		return api.Joined{}, fmt.Errorf("%w: wrong password", api.ErrLink)
	}
	return api.Joined{Network: identity.NetworkID{5}, NetworkName: "eagle", User: bravo, Name: "bravo", Reached: true}, nil
}
