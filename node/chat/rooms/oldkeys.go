package rooms

import (
	"context"
	"slices"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
)

// A Preview says what news would change that is held back because its sender's key has ended.
type Preview struct {
	In      identity.Conversation
	Removes []identity.UserID // who are still members
	More    bool              // it changes something else too, or builds on what is not here
}

// PreviewOf looks at a message of content.TypeRoom, and changes nothing.
func PreviewOf(rs *Rooms, m *envelope.Opened) (p Preview) {
	news, err := content.ParseRoomNews(m.Inner.Body)
	r := rs.kept[news.Room]
	if p.More = news.Knock != [24]byte{} || len(news.Requests) > 0; err != nil || r == nil {
		return Preview{More: p.More || len(news.Ops) > 0}
	}
	p.In = r.in()
	_, moderates := r.moderated(m.User)
	fresh := map[room.Hash]bool{}
	lacks := func(h room.Hash) bool { return !fresh[h] && r.log.Get(h) == nil }
	// An operation revives the void ones that it follows.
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
			p.Removes = append(p.Removes, slices.DeleteFunc(c.Users, func(u identity.UserID) bool { return r.now.Role(u) == room.Outside })...)
		case s.Kind != envelope.OpMerge:
			p.More = true
		}
		p.More = p.More || slices.ContainsFunc(s.Parents, lacks) || slices.ContainsFunc(s.Parents, void)
		fresh[s.Hash] = true
	}
	return p
}

// stayOut leaves a room if this user's removal stands only because it came here before its
// author's key ended. The members may have got it too late, and would go on encrypting for this user.
func stayOut(ctx context.Context, rs *Rooms, r *replica) error {
	if len(r.now.Fragile) == 0 || rs.inside(r) || rs.mayAct() != nil {
		return nil
	}
	theirs := r.log.Judge(room.Facts{Ended: r.facts.Ended, Revoked: r.facts.Revoked})
	op, err := theirs.Draft(rs.User, room.Change{Kind: envelope.OpLeave})
	if err != nil {
		return nil // they see this user outside too
	}
	signed, err := rs.sign(op)
	if err != nil {
		return err
	}
	clear(r.Given) // they have not opened the news that counted as given
	if err := commit(ctx, rs, r, signed); err != nil {
		return err
	}
	rs.deliver(ctx, r)
	return nil
}
