// Package nets connects push-to-talk channels (media/ptt) to group membership and policy (chat),
// and to the web app's WebSocket, which API.md describes. "Net" is the radio term for a channel.
//
// Start with [New] and [Routes], and pass chat updates to [Nets.Update].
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

// Limits on WebSockets, per node and per user. A browser has one for each channel.
const (
	MaxSockets     = 160
	MaxUserSockets = 16
)

var (
	errMany   = errors.New("too many channels are on: switch one off")
	errPolicy = errors.New("a policy allows this user no live voice")
)

// Deps holds the parts of the node that the channels depend on.
type Deps struct {
	Bus     *cascade.Bus
	Key     identity.PrivateKey // the node's key
	Rules   chat.Policies
	Roster  chat.Roster
	Session func(identity.UserID) (*users.Session, bool) // false if the user is locked
}

// barredByPolicy reports whether a policy excludes a user from all channels. Bots are excluded
// because a bot may receive only the messages that mention it.
func (d Deps) barredByPolicy(user identity.UserID) bool {
	p := d.Rules.Policy(user)
	return p.NoAudio != "" || p.Bot != ""
}

// Nets serves the push-to-talk channels of this node's users.
type Nets struct {
	node    Deps
	station ptt.Station

	mu      sync.Mutex
	sockets map[*socket]bool
}

// New returns the node's channels. They use no resources until a browser connects.
func New(d Deps) *Nets {
	return &Nets{node: d, station: ptt.Station{Bus: d.Bus, Key: d.Key}, sockets: make(map[*socket]bool)}
}

// Update makes a user's sockets read their groups again after a change of a room, policy or
// contact. It does not block.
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

func (n *Nets) addSocket(s *socket) error {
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

func (n *Nets) removeSocket(s *socket) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.sockets, s)
}

// members returns the group's members as user knows them. A member is barred if their key change is
// unconfirmed, or if a policy denies them live voice or contact with user.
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
	case n.node.barredByPolicy(user):
		return nil, errPolicy
	}
	frozen := r.Default != nil && r.Default.Frozen
	list := make([]ptt.Member, len(r.Members))
	for i, m := range r.Members {
		list[i] = ptt.Member{
			User: m.ID, Name: m.Name, Speaks: !frozen && !m.Frozen && (!r.ModeratorsOnly || m.Role >= room.Moderator) && (m.ID != user || r.MayWrite),
			Barred: m.KeyChanged || n.node.barredByPolicy(m.ID) || chat.Apart(n.node.Rules, n.node.Roster, user, m.ID) != "",
		}
	}
	return list, nil
}

// join adds one of the user's browsers to a group's channel, and returns the browser's handle
// on the channel.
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
