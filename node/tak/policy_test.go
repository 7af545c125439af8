package tak

import (
	"errors"
	"testing"
	"time"

	"outrider/atak"
	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/offline/roster"
)

var guest = chat.Person{ID: identity.UserID{1}}

type noGuests struct{ chat.Policies }

func (noGuests) Policy(u identity.UserID) (p chat.Policy) {
	if u == guest.ID {
		p.NoATAK = "guests"
	}
	return p
}

func TestTheSwitchHoldsOnBothEnds(t *testing.T) {
	b, member := &Bridge{node: Deps{Policies: noGuests{}}}, chat.Person{ID: identity.UserID{2}}
	if err := b.allowed(guest.ID); !errors.Is(err, atak.ErrRefused) || err.Error() != "the policy of group guests forbids TAK clients" || b.allowed(member.ID) != nil {
		t.Errorf("a guest's client: %v", err)
	}
	for _, by := range []chat.Person{guest, member} {
		if b.hides(chat.Message{Type: chat.TypeLocation, From: by}) != (by == guest) || b.hidesItem(chat.Item{Space: "map", Author: by}) != (by == guest) {
			t.Errorf("positions and objects of %v", by.ID)
		}
		if b.hidesTrack(chat.Track{Who: by}) != (by == guest) {
			t.Errorf("the track of %v", by.ID)
		}
		if b.hides(chat.Message{Type: chat.TypeText, From: by}) || b.hidesItem(chat.Item{Space: "map", Personal: true, Author: by}) {
			t.Errorf("texts or alerts of %v are hidden", by.ID)
		}
	}
}

// standings is a roster and its policies.
type standings struct {
	chat.Policies
	users map[identity.UserID]roster.User
	rules map[identity.UserID]chat.Policy
}

func (s standings) User(id identity.UserID) (roster.User, bool) { return s.users[id], true }
func (s standings) Revoked(identity.UserID) bool                { return false }
func (s standings) Policy(id identity.UserID) chat.Policy       { return s.rules[id] }

func TestFeedsFollowMapAndGuestOptions(t *testing.T) {
	member, noMap, private := identity.UserID{2}, identity.UserID{3}, identity.UserID{4}
	all := standings{
		users: map[identity.UserID]roster.User{guest.ID: {Roles: identity.RoleGuest}},
		rules: map[identity.UserID]chat.Policy{noMap: {NoMap: "a"}, private: {NoGuests: "b"}},
	}
	b := &Bridge{node: Deps{Policies: all, Roster: all}}
	for i, c := range []struct {
		one, other         identity.UserID
		isObject, withheld bool
	}{
		{member, guest.ID, true, false}, {member, private, true, false}, {private, guest.ID, false, true},
		{member, noMap, false, false}, {member, noMap, true, true},
	} {
		one, other := atak.PersonID(c.one.String()), atak.PersonID(c.other.String())
		if b.withholds(one, other, c.isObject) != c.withheld || b.withholds(other, one, c.isObject) != c.withheld {
			t.Errorf("case %d: want withheld %v in both directions", i, c.withheld)
		}
	}
}

func TestExpiredGuestLosesTAKAccess(t *testing.T) {
	member := identity.UserID{2}
	b := &Bridge{node: Deps{Roster: standings{users: map[identity.UserID]roster.User{guest.ID: {Roles: identity.RoleGuest, Ended: true}, member: {Ended: true}}}}}
	if b.inGoodStanding(guest.ID) || !b.inGoodStanding(member) {
		t.Error("of two expired users, only the member should be served")
	}
}

func TestOnlyAMembersClientTellsTheTime(t *testing.T) {
	all := standings{users: map[identity.UserID]roster.User{guest.ID: {Roles: identity.RoleGuest}}}
	for user, want := range map[identity.UserID]bool{guest.ID: false, {2}: true} {
		told := false
		b := &Bridge{node: Deps{Roster: all, PhoneTime: func(identity.UserID, time.Time) { told = true }}}
		b.clientTime(atak.PersonID(user.String()), time.Now())
		if told != want {
			t.Errorf("user %v: told = %v, want %v", user, told, want)
		}
	}
}
