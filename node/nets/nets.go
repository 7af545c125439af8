// Package nets connects push-to-talk channels (media/ptt) to group membership and
// policy (chat), and to the web app's socket (API.md).
package nets

import (
	"context"
	"errors"
	"sync"

	"outrider/media/cascade"
	"outrider/media/ptt"
	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/chat/users"
)

// Limits of sockets, one for each page and net.
const (
	MaxSockets     = 160
	MaxUserSockets = 16
)

var (
	errMany   = errors.New("too many channels are on: switch one off")
	errPolicy = errors.New("a policy allows this user no live voice")
)

// Deps are what nets need of the node.
type Deps struct {
	Bus     *cascade.Bus
	Key     identity.PrivateKey // the node's
	Rules   chat.Policies
	Roster  chat.Roster
	Session func(identity.UserID) (*users.Session, bool) // of a user who is unlocked
}

// silences tells whether policy keeps a user off all nets. A bot gets only what mentions it.
func (d Deps) silences(user identity.UserID) bool {
	p := d.Rules.Policy(user)
	return p.NoAudio != "" || p.Bot != ""
}

// Nets are the nets that this node's users listen to.
type Nets struct {
	node    Deps
	station ptt.Station

	mu      sync.Mutex
	sockets map[*socket]bool
}

// New makes the nets. They cost nothing until a page listens.
func New(d Deps) *Nets {
	return &Nets{node: d, station: ptt.Station{Bus: d.Bus, Key: d.Key}, sockets: make(map[*socket]bool)}
}

// Update takes what chat tells a user's screens. It does not block.
func (n *Nets) Update(user identity.UserID, u chat.Update) {
	if u.Kind != chat.UpdateRoom && u.Kind != chat.UpdatePolicy && u.Kind != chat.UpdateContact {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	for s := range n.sockets {
		if s.User == user {
			select {
			case s.stale <- struct{}{}:
			default:
			}
		}
	}
}

func (n *Nets) enter(s *socket) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	own := 0
	for o := range n.sockets {
		if o.User == s.User {
			own++
		}
	}
	if own >= MaxUserSockets || len(n.sockets) >= MaxSockets {
		return errMany
	}
	n.sockets[s] = true
	return nil
}

func (n *Nets) leave(s *socket) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.sockets, s)
}

// members returns the group as a user knows it. Whom no message would be sealed for
// unasked, or who may have no live voice, is barred.
func (n *Nets) members(ctx context.Context, user identity.UserID, in identity.Conversation) ([]ptt.Member, error) {
	session, ok := n.node.Session(user)
	if !ok {
		return nil, chat.ErrLocked
	}
	r, err := session.Room(ctx, in)
	switch {
	case errors.Is(err, chat.ErrNotFound), err == nil && (r.Deleted || r.Role == room.Outside):
		return nil, ptt.ErrOutside
	case err != nil:
		return nil, err
	case n.node.silences(user):
		return nil, errPolicy
	}
	frozen := r.Default != nil && r.Default.Frozen
	list := make([]ptt.Member, len(r.Members))
	for i, m := range r.Members {
		list[i] = ptt.Member{
			User: m.ID, Name: m.Name, Speaks: !frozen && !m.Frozen && (!r.ModeratorsOnly || m.Role >= room.Moderator) && (m.ID != user || r.MayWrite),
			Barred: m.KeyChanged || n.node.silences(m.ID) || chat.Apart(n.node.Rules, n.node.Roster, user, m.ID) != "",
		}
	}
	return list, nil
}

func (n *Nets) join(ctx context.Context, user identity.UserID, in identity.Conversation, key []byte) (*ptt.Page, error) {
	members, err := n.members(ctx, user, in)
	if err != nil {
		return nil, err
	}
	session, ok := n.node.Session(user)
	if !ok {
		return nil, chat.ErrLocked
	}
	return n.station.Join(ptt.Entry{In: in, User: user, Key: key, Members: members, Notary: users.CallerOf(session)})
}
