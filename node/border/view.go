package border

import (
	"maps"
	"slices"
	"time"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/offline/federation"
	"outrider/offline/policy"
	"outrider/offline/roster"
)

// The states of a federation agreement with another network. Messages are exchanged only while
// it is in force.
const (
	inForce = "in_force"
	// These states are final.
	ended      = "ended"          // its time has run out
	parted     = "parted"         // this network ended it
	theyParted = "they_parted"    // the other network ended it
	void       = "signer_removed" // the admin who signed it was removed
	noBorder   = "border_revoked" // a gateway's key was revoked
	// These states suspend the agreement.
	otherArchive  = "archive_changed"  // this network's archive users are not the agreed ones
	oldArchive    = "archive_outdated" // an archive user's software does not support federation
	tooManyPeople = "too_many"         // this network has more participants than an agreement allows
	noPolicies    = "policies_lost"    // this node has lost policies
)

// A link is the agreement that applies with one other network, and its state.
type link struct {
	federation.Pact
	chat.Partner
	state string
	notes []identity.Tag // the tags (bundle addresses) of the notes that tell the gateway what to forward: the tag for this agreement, then those for earlier ones
}

func (l *link) network() identity.NetworkID { return l.Abroad.Network }

// over reports whether the agreement will never be in force again.
func (l *link) over() bool {
	return slices.Contains([]string{ended, parted, theyParted, void, noBorder}, l.state)
}

// A view is an immutable snapshot of the agreements, combined with the roster and the policies.
type view struct {
	links    []*link
	partners []*chat.Partner
	abroad   map[identity.UserID]*link // the users of other networks, with their agreements
	tagKeys  [][32]byte

	roster, rules <-chan struct{} // closed when the roster or the policies change, which outdates the view
	until         time.Time       // when it goes out of date at the latest
}

// currentView returns an up-to-date view, so that nothing is encrypted for a user who was
// excluded a moment ago.
func (b *Border) currentView() *view {
	b.mu.Lock()
	defer b.mu.Unlock()
	if v := b.seen; v != nil {
		select {
		case <-v.roster:
		case <-v.rules:
		default:
			if len(v.links) == 0 || b.Now().Before(v.until) {
				return v
			}
		}
	}
	b.seen = b.buildView()
	return b.seen
}

func (b *Border) buildView() *view {
	now := b.Now()
	v := &view{roster: b.Roster.Changed(), rules: b.Rules.Changed(), until: now.Add(time.Hour), abroad: map[identity.UserID]*link{}}
	for _, p := range slices.Backward(b.Book.Pacts()) {
		l := v.with(p.Theirs.Root.ID())
		if l == nil {
			l = &link{Pact: p}
			l.Abroad.Network = p.Theirs.Root.ID()
			v.links = append(v.links, l)
		} else if l.Void && !p.Void {
			l.Pact = p
		}
		if now.Before(p.Until().Add(b.maxDelay())) { // messages encrypted under it may still be in transit
			v.tagKeys = append(v.tagKeys, p.TagKey())
			l.notes = append(l.notes, noteTag(p))
		}
		if now.Before(p.Until()) && p.Until().Before(v.until) {
			v.until = p.Until()
		}
	}
	b.findPeople(v)
	for _, l := range v.links {
		b.judge(v, l, now)
		v.partners = append(v.partners, &l.Partner)
	}
	return v
}

func (b *Border) maxDelay() time.Duration { return b.Roster.Root().Preset().MaxDelay() }

func (v *view) with(network identity.NetworkID) *link {
	if i := slices.IndexFunc(v.links, func(l *link) bool { return l.network() == network }); i >= 0 {
		return v.links[i]
	}
	return nil
}

// findPeople maps other networks' users to their agreements. It leaves out ids that two
// networks claim. An admin chooses user ids freely, and could otherwise give a user the id of
// somebody in another network, to get into that person's conversations.
func (b *Border) findPeople(v *view) {
	twice := map[identity.UserID]bool{}
	for _, l := range v.links {
		for _, id := range l.People.Everybody() {
			_, here := b.Roster.Heard(id)
			twice[id] = here || v.abroad[id] != nil
			v.abroad[id] = l
		}
	}
	maps.DeleteFunc(v.abroad, func(id identity.UserID, _ *link) bool { return twice[id] })
}

// judge sets an agreement's state and its participants.
func (b *Border) judge(v *view, l *link, now time.Time) {
	own := b.Roster.Root()
	border := envelope.Border(own.ID(), l.network())
	l.Partner = chat.Partner{
		Label: l.Pact.Label, Border: border, Abroad: envelope.Abroad{Network: l.network(), TagKey: l.TagKey()},
		Room: room.Default(border, "", ""), Title: own.Name() + " + " + l.Pact.Label, Signed: l.Pact.Signed, Changed: l.RollAt,
	}
	ours, changed := b.participants(l.Pact.Ours.Groups)
	l.state = b.stateOf(l.Pact, len(ours), now)
	if l.state != inForce {
		return
	}
	if changed.After(l.Changed) {
		l.Changed = changed
	}
	l.Partner.Ours = ours
	l.OurReaders = l.Pact.Ours.Readers
	l.Readers = l.Pact.Theirs.Readers
	for _, id := range l.Roll {
		if u, ok := l.People.User(id); ok && v.abroad[id] == l && u.Roles&identity.RoleGuest == 0 && !slices.Contains(l.Readers, id) {
			l.Partner.Theirs = append(l.Partner.Theirs, id)
		}
	}
}

func (b *Border) stateOf(p federation.Pact, people int, now time.Time) string {
	switch {
	case p.Parting != nil:
		return parted
	case p.TheyParted:
		return theyParted
	case !now.Before(p.Until()):
		return ended
	case p.Void:
		return void
	case b.Roster.KeyRevoked(p.Ours.Border.PublicKey()), p.People.KeyRevoked(p.Theirs.Border.PublicKey()):
		return noBorder
	case b.Rules.Lost():
		return noPolicies
	case !slices.Equal(b.readers(), p.Ours.Readers): // the other admin has agreed only to these archive users
		return otherArchive
	case slices.ContainsFunc(p.Ours.Readers, func(u identity.UserID) bool { return !b.understands(u) }):
		return oldArchive
	case people > federation.MaxPeople:
		return tooManyPeople
	}
	return inForce
}

func (b *Border) understands(u identity.UserID) bool {
	return b.Roster.Understands(u, uint64(content.KindBorder))
}

// readers returns this network's archive users, sorted by id.
func (b *Border) readers() (out []identity.UserID) {
	for _, r := range b.Rules.Readers() {
		out = append(out, r.User)
	}
	return out
}

// participants returns the members of the named groups who can message another network, sorted
// by id. It also returns when a policy may last have changed that set.
func (b *Border) participants(names []string) (people []identity.UserID, changed time.Time) {
	grouped, in := map[identity.UserID]bool{}, map[identity.UserID]bool{}
	for _, g := range b.Rules.Groups() {
		for _, u := range g.Members {
			grouped[u], in[u] = true, in[u] || slices.Contains(names, g.Name)
		}
		for _, u := range g.Except {
			grouped[u] = true
		}
		if g.Issued.After(changed) {
			changed = g.Issued
		}
	}
	includesUngrouped, readers := slices.Contains(names, policy.Default), b.readers()
	for _, u := range b.Roster.Users() {
		if (in[u.ID] || includesUngrouped && !grouped[u.ID]) && u.Roles&identity.RoleGuest == 0 && !u.Frozen && !slices.Contains(readers, u.ID) &&
			b.understands(u.ID) && b.Rules.Policy(u.ID).NoOtherNetworks == "" {
			people = append(people, u.ID)
		}
	}
	slices.SortFunc(people, identity.UserID.Compare)
	return people, changed
}

func (v *view) sameKeys(o *view) bool { return slices.Equal(v.tagKeys, o.tagKeys) }

func (v *view) samePeople(o *view) bool {
	return slices.EqualFunc(v.partners, o.partners, func(p, q *chat.Partner) bool { return slices.Equal(p.Ours, q.Ours) && slices.Equal(p.Theirs, q.Theirs) })
}

// TagKeys returns a key for each agreement under which messages may still be in transit.
// Another network's users derive from it the tags (bundle addresses) to which they send new
// conversation keys for users here.
func (b *Border) TagKeys() [][32]byte { return b.currentView().tagKeys }

// All returns the other networks with which there is an agreement, in any state. It implements
// chat.Partners.
func (b *Border) All() []*chat.Partner { return b.currentView().partners }

// Of returns the network of another network's user, and nil for any other user. It implements
// chat.Partners.
func (b *Border) Of(user identity.UserID) *chat.Partner {
	if l := b.currentView().abroad[user]; l != nil {
		return &l.Partner
	}
	return nil
}

// RosterOf returns the roster (member list) of the other network that a user belongs to, and
// the suffix of that user's name, such as "@allies". The roster is nil if the user is not from
// another network. The last result reports whether the agreement covers the user; only then are
// the user's devices valid.
func (b *Border) RosterOf(user identity.UserID) (r *roster.Roster, suffix string, covered bool) {
	l := b.currentView().abroad[user]
	if l == nil {
		return nil, "", false
	}
	return l.People, "@" + l.Partner.Label, l.covers(user)
}

func (l *link) covers(user identity.UserID) bool {
	return l.Writes(user) || slices.Contains(l.Readers, user)
}

// Device returns a device of another network's user, if an agreement covers that user.
func (b *Border) Device(id identity.DeviceID) (roster.Device, bool) {
	v := b.currentView()
	for _, l := range v.links {
		if d, ok := l.People.Device(id); ok && v.abroad[d.User] == l && l.covers(d.User) {
			return d, true
		}
	}
	return roster.Device{}, false
}
