package tak

import (
	"errors"
	"testing"

	"outrider/atak"
	"outrider/mesh/identity"
	"outrider/node/chat"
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
