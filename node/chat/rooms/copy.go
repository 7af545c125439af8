package rooms

import (
	"context"

	"outrider/mesh/envelope/content"
)

// ExportLone returns, as encoded news, the rooms that have no other member to encrypt for. Such
// rooms have no epoch in which a newly linked device would receive them.
func ExportLone(rs *Rooms) (bodies [][]byte, err error) {
	for _, r := range rs.replicas {
		if !rs.inside(r) || r.damaged() || rs.epochs.Reachable(r.in()) {
			continue
		}
		for ops := r.ops; len(ops) > 0; {
			var news content.RoomNews
			news, ops = rs.packNews(r, ops)
			body, err := news.Encode()
			if err != nil {
				return nil, err
			}
			bodies = append(bodies, body)
		}
	}
	return bodies, nil
}

// ImportLone imports one result of ExportLone. Its operations are verified like any others.
func ImportLone(ctx context.Context, rs *Rooms, body []byte) error {
	news, err := content.ParseRoomNews(body)
	if err != nil {
		return err
	}
	r := rs.replicaFor(news.Room)
	rs.addOps(r, news)
	rs.evaluate(r)
	if rs.replicas[r.id] == nil && !rs.adopt(r, rs.User) {
		return nil // a later part will name the user
	}
	rs.notifyChanged(r)
	return rs.save(ctx, r)
}
