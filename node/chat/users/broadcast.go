package users

import (
	"context"
	"slices"
	"time"

	"outrider/mesh/identity"
	"outrider/node/chat/delivery"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/rooms"
)

// maxPositionCopies is the most people who get a position in one message each.
const maxPositionCopies = 64

// emptyUnit encodes a content.Unit without attributes. Recipients recognise a TAK position by its unit.
var emptyUnit = []byte{0, 0, 0}

// BroadcastPosition sends the live position of a TAK client as one message, in the built-in room
// of all users. Of the other users, only those in allowed whom this user has not blocked can read
// it. It returns the users whose nodes will show it. The caller sends it directly to the others,
// such as bots, users of partner networks and nodes of release 1.
//
// It sends nothing and returns nobody if direct messages are cheaper.
func (sn *sender) BroadcastPosition(ctx context.Context, l chat.Location, ttl time.Duration, allowed []identity.UserID) (served []identity.UserID, err error) {
	l.Live = true
	body, err := chat.EncodeLocation(l, sn.Cfg.Clock.Now())
	if err != nil {
		return nil, err
	}
	if err := sn.lock(); err != nil {
		return nil, err
	}
	defer sn.mu.Finish(&err)
	if err := sn.rules.MayShare(chat.TypeLocation); err != nil {
		return nil, err
	}
	in := rooms.BuiltIn(sn.Cfg)
	few := len(allowed) <= maxPositionCopies
	if err := sn.views.rooms.MayWrite(in); err != nil && !few {
		return nil, err
	}
	readers, everyone := sn.positionReaders(in, allowed)
	served = slices.DeleteFunc(slices.Clone(readers), func(u identity.UserID) bool {
		return !sn.views.epochs.Reachable(identity.With(u)) || sn.views.rooms.Old(u)
	})
	// A room has one current key. To leave a member out takes a new one, and then another for the
	// next message to all, which may be an emergency.
	if len(served) < 2 || few && !everyone {
		return nil, nil
	}
	r, _, err := sn.outbox.Send(ctx, delivery.Address{To: in, Ttl: ttl}, delivery.Act{}, func(r *history.Record, t *history.Tx) error {
		r.Unlisted = true
		r.Talk.For = readers
		r.Unit = l.Unit.Encode()
		if r.Unit == nil {
			r.Unit = emptyUnit
		}
		sn.outbox.PlaceLive(ctx, t, r, body)
		return nil
	})
	if err != nil {
		return nil, err
	}
	sn.countAirtime(r)
	return served, nil
}

// positionReaders returns those of a room's readers who are allowed and not blocked, and whether
// that is all of them.
func (sn *sender) positionReaders(in identity.Conversation, allowed []identity.UserID) (readers []identity.UserID, everyone bool) {
	may := make(map[identity.UserID]bool, len(allowed))
	for _, u := range allowed {
		may[u] = !sn.views.marks.Hides(identity.With(u))
	}
	readers = sn.rules.PositionReaders(in)
	all := len(readers)
	readers = slices.DeleteFunc(readers, func(u identity.UserID) bool { return !may[u] })
	return readers, len(readers) == all
}
