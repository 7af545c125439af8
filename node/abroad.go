package node

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"outrider/mesh/identity"
	"outrider/node/admin"
	"outrider/node/archive"
	"outrider/node/border"
	"outrider/node/chat"
	"outrider/node/home"
	"outrider/node/rules"
	"outrider/offline/federation"
	"outrider/offline/roster"
)

func (n *member) newBorder(book *federation.Book) *border.Border {
	return border.New(border.Deps{
		Key: n.home.Key(), Publish: n.home.Publish, Roster: n.roster, Book: book, Rules: borderRules{n.rules, n.roster}, Agent: n.agent, Store: n.store, Settings: n.cfg, Now: n.clock.Now, Log: n.log,
		Objects: n.control.Stored, Submit: n.control.Submit, Watch: n.post.WatchBeside, Wake: n.reach.News, Retag: n.retag,
		Published: func(ctx context.Context) { n.publishSoon(); n.control.Await(ctx) },
		Admin: func(ctx context.Context, password []byte) (home.Signer, error) {
			a, err := n.admin.KeyFor(ctx, password, identity.RoleFederate)
			if err == nil && n.clock.Suspect() {
				err = admin.ErrClockWrong
			}
			if err != nil {
				return a, admin.Sorted(err)
			}
			return a, nil
		},
	})
}

type borderRules struct {
	*rules.Rules
	roster *roster.Roster
}

// Readers leaves out an archive user whose key is not the pinned one. That suspends the
// agreements that name the user: other networks do not know the pin.
func (r borderRules) Readers() []chat.ArchiveReader {
	return slices.DeleteFunc(archive.Named{Rules: r.Rules}.Readers(), func(a chat.ArchiveReader) bool {
		u, ok := r.roster.User(a.User)
		return ok && r.State().PinsOtherKey(u.ID, u.Key)
	})
}

func (r borderRules) Lost() bool { return r.State().Lost }

// tagKeys are this network's, the newest first, and then those that it has with others.
func (n *member) tagKeys() [][32]byte {
	return slices.Concat(tagKeysOf(n.home.Network().Live(n.clock.Now(), n.root.Preset().MaxDelay())), n.border.TagKeys())
}

func (n *member) retag(ctx context.Context) {
	n.retagging.Lock()
	defer n.retagging.Unlock()
	n.chat.SetTagKeys(ctx, n.tagKeys())
}

// everyone is people, and those of other networks where one is asked for by id.
type everyone struct {
	people
	border *border.Border
}

func (e everyone) User(id identity.UserID) (chat.User, bool) {
	r, suffix, _ := e.border.RosterOf(id)
	if r == nil {
		return e.people.User(id)
	}
	u, ok := people{Roster: r}.User(id)
	u.Name = nameAbroad(id, u.Name, suffix)
	return u, ok
}

// nameAbroad always ends with the network's label, which its people cannot choose, nor
// push out of sight by the length of their own.
func nameAbroad(id identity.UserID, name, suffix string) string {
	return fmt.Sprintf("%.32s%s", cmp.Or(strings.Join(strings.Fields(name), " "), id.String()[:8]), suffix)
}

func (e everyone) Heard(id identity.UserID) (string, bool) {
	r, suffix, _ := e.border.RosterOf(id)
	if r == nil {
		return e.people.Heard(id)
	}
	name, _ := r.Heard(id)
	return nameAbroad(id, name, suffix), true
}

func (e everyone) Devices(id identity.UserID) []chat.Device {
	if r, _, covered := e.border.RosterOf(id); covered {
		return people{Roster: r}.Devices(id)
	}
	return e.people.Devices(id)
}

func (e everyone) Device(id identity.DeviceID) (chat.Device, bool) {
	if d, ok := e.people.Device(id); ok {
		return d, true
	}
	d, ok := e.border.Device(id)
	return chatDevice(d), ok
}

func (e everyone) Understands(id identity.UserID, kind uint64) bool {
	if r, _, covered := e.border.RosterOf(id); covered {
		return r.Understands(id, kind)
	}
	return e.people.Understands(id, kind)
}

// ownPolicies leaves the people of other networks to theirs. What they send is still
// judged by the policy of who gets it.
type ownPolicies struct {
	*rules.Rules
	border *border.Border
}

func (p ownPolicies) Policy(user identity.UserID) chat.Policy {
	if p.border.Of(user) != nil {
		return chat.Policy{}
	}
	return p.Rules.Policy(user)
}
