package rooms

import (
	"context"

	"outrider/mesh/envelope/content"
)

// ExportLone returns, as encoded news, the rooms in which nobody else can be written to.
// They have no epoch in which a newly linked device would be given them.
func ExportLone(rs *Rooms) (bodies [][]byte, err error) {
	for _, r := range rs.kept {
		if !rs.inside(r) || r.damaged() || rs.epochs.Reachable(r.in()) {
			continue
		}
		for ops := r.ops; len(ops) > 0; {
			var news content.RoomNews
			news, ops = rs.fill(r, ops)
			body, err := news.Encode()
			if err != nil {
				return nil, err
			}
			bodies = append(bodies, body)
		}
	}
	return bodies, nil
}

// ImportLone takes one of those. Its operations are verified like any others.
func ImportLone(ctx context.Context, rs *Rooms, body []byte) error {
	news, err := content.ParseRoomNews(body)
	if err != nil {
		return err
	}
	r := rs.replicaFor(news.Room)
	rs.add(r, news)
	if rs.judge(r); rs.kept[r.id] == nil && !rs.keep(r, rs.User) {
		return nil // a later part names the user
	}
	rs.tell(r)
	return rs.save(ctx, r)
}
