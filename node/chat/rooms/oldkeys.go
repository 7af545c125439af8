package rooms

import (
	"context"
	"slices"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
)

// A Preview describes the effect of news that is held back because its sender's key is no longer
// valid.
type Preview struct {
	In      identity.Conversation
	Removes []identity.UserID // current members whom it would remove
	More    bool              // it changes something else too, or depends on operations that are missing or void
}

// PreviewOf returns the Preview of a news message (content.TypeRoom) without applying it.
func PreviewOf(rs *Rooms, m *envelope.Opened) (p Preview) {
	news, err := content.ParseRoomNews(m.Inner.Body)
	r := rs.replicas[news.Room]
	p.More = news.Knock != [24]byte{} || len(news.Requests) > 0
	if err != nil || r == nil {
		return Preview{More: p.More || len(news.Ops) > 0}
	}
	p.In = r.in()
	_, moderates := r.moderated(m.User)
	fresh := map[room.Hash]bool{}
	lacks := func(h room.Hash) bool { return !fresh[h] && r.log.Get(h) == nil }
	// Accepting an operation would make its void ancestors take effect.
	void := func(h room.Hash) bool {
		return slices.ContainsFunc(r.ops, func(o heldOp) bool { return o.Hash == h && !o.timely && r.facts.Revoked[o.Issuer] })
	}
	for _, raw := range news.Ops {
		s, err := envelope.ParseSignedOp(rs.Cfg.Network, raw)
		if err != nil || !lacks(s.Hash) {
			continue
		}
		c, err := room.ChangeOf(s)
		switch {
		case err == nil && c.Kind == envelope.OpRemove && moderates:
			p.Removes = append(p.Removes, slices.DeleteFunc(c.Users, func(u identity.UserID) bool { return r.current.Role(u) == room.Outside })...)
		case s.Kind != envelope.OpMerge:
			p.More = true
		}
		p.More = p.More || slices.ContainsFunc(s.Parents, lacks) || slices.ContainsFunc(s.Parents, void)
		fresh[s.Hash] = true
	}
	return p
}

// leaveIfRemovalFragile leaves a room if this user's removal stands only because it arrived here
// before its author's key became invalid. The members may have received it too late, and would keep
// encrypting for this user.
func leaveIfRemovalFragile(ctx context.Context, rs *Rooms, r *replica) error {
	if len(r.current.Fragile) == 0 || rs.inside(r) || rs.mayAct() != nil {
		return nil
	}
	theirs := r.log.Judge(room.Facts{Ended: r.facts.Ended, Revoked: r.facts.Revoked})
	op, err := theirs.Draft(rs.User, room.Change{Kind: envelope.OpLeave})
	if err != nil {
		return nil // the members do not count this user as a member either
	}
	signed, err := rs.sign(op)
	if err != nil {
		return err
	}
	clear(r.Given) // the members never opened the news that was counted as sent
	if err := commit(ctx, rs, r, signed); err != nil {
		return err
	}
	rs.deliver(ctx, r)
	return nil
}
