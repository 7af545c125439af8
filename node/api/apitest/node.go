// Package apitest is an in-memory node to put behind the real API server. The tests of
// the API, the command line and the web app share it. A test sets its state, and the
// server's own routing, validation, sessions and events do the rest.
//
// Nothing is encrypted or delivered. Rules of chat, such as who may change a room, are
// tested with real nodes.
package apitest

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/internal/admin/status"
	"outrider/node/internal/httpapi/httpd"
)

// guarded is state that a test and the server use concurrently.
type guarded[T any] struct {
	mu    sync.Mutex
	state T
}

// Edit changes the state under its lock, and sends no event.
func (g *guarded[T]) Edit(change func(*T)) {
	g.mu.Lock()
	defer g.mu.Unlock()
	change(&g.state)
}

// State returns a shallow copy. The fakes replace slices instead of changing their
// elements, so that copies stay valid; Edit must do the same.
func (g *guarded[T]) State() T {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.state
}

// changed returns a copy of list in which each element has passed through change.
func changed[T any](list []T, change func(*T)) []T {
	list = slices.Clone(list)
	for i := range list {
		change(&list[i])
	}
	return list
}

func filter[T any](list []T, wanted func(T) bool) (out []T) {
	for _, v := range list {
		if wanted(v) {
			out = append(out, v)
		}
	}
	return out
}

// NodeState is what a Node answers with.
type NodeState struct {
	Status   status.Status
	Banner   chat.Banner
	Peers    []status.Peer
	Links    []status.Link
	Contacts []status.Contact
	Hosted   []chat.Hosted

	Users    []httpd.User // who can log in, by name or id
	Password string       // of all users
	LoginErr error        // if set, the result of every login

	Logins int               // attempts so far
	Locks  []identity.UserID // whose keys were dropped, in order
}

// A Node implements api.Node and api.Chat.
type Node struct{ guarded[NodeState] }

// NewNode returns a node in the given state.
func NewNode(s NodeState) *Node { return &Node{guarded[NodeState]{state: s}} }

func (n *Node) Status(context.Context) status.Status               { return n.State().Status }
func (n *Node) Peers(context.Context) []status.Peer                { return n.State().Peers }
func (n *Node) Links(context.Context) []status.Link                { return n.State().Links }
func (n *Node) Contacts(context.Context) ([]status.Contact, error) { return n.State().Contacts, nil }
func (n *Node) Banner() chat.Banner                                { return n.State().Banner }
func (n *Node) Hosted() []chat.Hosted                              { return n.State().Hosted }

func (n *Node) SetLink(_ context.Context, id identity.NodeID, up bool) error {
	n.Edit(func(s *NodeState) {
		s.Peers = changed(s.Peers, func(p *status.Peer) {
			if p.ID == id {
				p.Up, p.Blocked = up, !up
			}
		})
		s.Links = changed(s.Links, func(l *status.Link) {
			if l.Peer == id {
				l.Up, l.Blocked = up, !up
			}
		})
	})
	return nil
}

// Login takes any password with an id: the API logs in by id after setting a new one.
func (n *Node) Login(_ context.Context, name string, password []byte) (httpd.User, error) {
	n.Edit(func(s *NodeState) { s.Logins++ })
	s := n.State()
	if s.LoginErr != nil {
		return nil, s.LoginErr
	}
	found := filter(s.Users, func(u httpd.User) bool {
		return name == u.Self().ID.String() || name == u.Self().Name && string(password) == s.Password
	})
	switch len(found) {
	case 0:
		return nil, chat.ErrPassword
	case 1:
		return found[0], nil
	}
	return nil, fmt.Errorf("chat: %d users have that name here: use the id: %w", len(found), chat.ErrAmbiguous)
}

func (n *Node) Lock(id identity.UserID) {
	n.Edit(func(s *NodeState) { s.Locks = append(s.Locks, id) })
}
